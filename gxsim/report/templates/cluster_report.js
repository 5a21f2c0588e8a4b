// Link the sections, open the rows of applications, and filter the listings by namespace and text.
const FIRST_ENTRIES = 25;
const namespace = document.getElementById("namespace"), search = document.getElementById("search");

document.querySelector("nav").append(...all("main > section").map(section =>
  html("a", {href: `#${section.id}`}, section.querySelector("h2").firstChild.textContent.trim())));

document.getElementById("applications").addEventListener("click", ({target}) => {
  const toggle = target.closest("tr")?.querySelector("[aria-expanded]");
  toggle?.setAttribute("aria-expanded", toggle.closest("tbody").classList.toggle("open"));
  applyFilter();
});

// Return a function that shows the entries of a table or a list that match. Those after the first few are folded,
// and so are the dependants of a row that is closed.
function makeListing(listing) {
  const entries = [...listing.tBodies ?? listing.children];
  const texts = entries.map(entry => `${entry.textContent} ${entry.dataset.subjects ?? ""}`.toLowerCase());
  const namespaces = entries.map(entry => JSON.parse(entry.dataset.namespaces ?? "[]"));
  const isFilterable = entries.some(entry => "namespaces" in entry.dataset);
  const count = html("span", {class: "note"});
  let showsAll = false;
  const toggle = button("", () => { showsAll = !showsAll; update(); });
  listing.parentElement.after(html("div", {class: "filter"}, count, toggle));

  function update() {
    const words = search.value.toLowerCase().split(/\s+/), isFiltered = isFilterable && Boolean(namespace.value || search.value);
    let matches = 0, folded = 0, leading = 0, cause = null;
    entries.forEach((entry, i) => {
      // Entries without a namespace, such as DNS and new nodes, concern every team.
      const isInNamespace = !namespace.value || !namespaces[i].length || namespaces[i].includes(namespace.value);
      entry.hidden = isFiltered && !(isInNamespace && words.every(word => texts[i].includes(word)));
      if (entry.hidden) return;
      matches++;
      if ("dependant" in entry.dataset && !isFiltered) {
        entry.classList.toggle("folded", cause.matches(".folded, :not(.open)"));
        return;
      }
      cause = entry;
      const isMinor = "minor" in entry.dataset && !isFiltered && !("minor" in entries[0].dataset);
      const isExtra = ++leading > FIRST_ENTRIES || isMinor;
      entry.classList.toggle("folded", isExtra && !showsAll);
      folded += isExtra;
    });
    listing.parentElement.querySelector(".folded-summary")?.toggleAttribute("hidden", isFiltered || showsAll);
    count.textContent = isFiltered ? `${matches} of ${entries.length} match.` : "";
    toggle.textContent = showsAll ? "Show fewer" : `Show ${folded} more`;
    toggle.hidden = !folded;
  }
  return update;
}

const listings = all(".listing").map(makeListing);

function applyFilter() {
  listings.forEach(update => update());
  const terms = [namespace.value && `namespace ${namespace.value}`, search.value && `“${search.value}”`].filter(Boolean);
  document.getElementById("filtered").textContent =
    terms.length ? `Filtered by ${terms.join(" and ")}. The verdict, totals and nodes are not filtered.` : "";
}

namespace.onchange = search.oninput = applyFilter;
addEventListener("pageshow", applyFilter);  // a reload restores the fields without an event
applyFilter();
