// Show the impact of the selected node or zone. The choices are radio buttons, so the browser handles the keyboard.
(() => {
"use strict";
const map = document.getElementById("map"), impact = document.getElementById("impact");

function showSelected() {
  const selected = map.querySelector("input:checked");
  for (const section of impact.children) section.hidden = section.id !== selected?.value;
  impact.scrollTop = 0;
}

map.addEventListener("change", showSelected);
addEventListener("pageshow", showSelected);  // a reload restores the selection without a change event
})();
