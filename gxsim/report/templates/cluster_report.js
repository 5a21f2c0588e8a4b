// Link the sections, open the rows of applications, and filter the page by the namespace and the text in its URL.
const FIRST_ENTRIES = 25;
const ENTRY = ":is([data-namespaces], :not(.totals) > .box tbody tr)";  // what the filter can hide
const namespace = document.getElementById("namespace"), search = document.getElementById("search");

for (const section of all("main > section")) {
  const link = html("a", {href: `#${section.id}`}, section.querySelector("h2").textContent);
  link.onclick = event => { event.preventDefault(); section.scrollIntoView(); };  // The URL keeps the filter.
  document.querySelector("nav").append(link);
}

document.getElementById("applications").addEventListener("click", ({target}) => {
  const toggle = target.closest("tr")?.querySelector("[aria-expanded]");
  toggle?.setAttribute("aria-expanded", toggle.closest("tbody").classList.toggle("open"));
  listings.forEach(fold => fold());
});

const isFiltered = () => Boolean(namespace.value || search.value);
const readNamespaces = element => JSON.parse(element.dataset.namespaces);
const applicationsByLabel = Map.groupBy(all("[data-label]"), row => row.dataset.label);
const knownNamespaces = new Set([...namespace.options].map(option => option.value).filter(Boolean));

// List the namespaces that *text* names: as such, before a slash, or by one of their applications.
function findNamespaces(text) {
  const words = text.split(/[\s,;()]+/);
  const prefixes = words.filter(word => word.includes("/")).map(word => word.replace(/^app:/, "").split("/")[0]);
  const applications = words.flatMap(word => applicationsByLabel.get(word) ?? []);
  return [text, ...prefixes].filter(name => knownNamespaces.has(name)).concat(applications.flatMap(readNamespaces));
}

// The row of a plain table concerns what it names, unless its subject is in no namespace, such as a node.
function findRowNamespaces(row) {
  if (!row.cells[0].textContent && row.previousElementSibling) return findRowNamespaces(row.previousElementSibling);
  const named = [...row.cells].map(cell => findNamespaces(cell.textContent));
  return named[0].length ? named.flat() : [];
}

const filterable = all(ENTRY).map(element => ({
  element,
  namespaces: element.dataset.namespaces ? readNamespaces(element) : findRowNamespaces(element),
  text: `${element.textContent} ${element.dataset.subjects ?? ""}`.toLowerCase(),
}));

// Return a function that folds the later and the minor entries of a listing, and the dependants of a closed row.
function makeListing(listing) {
  const entries = [...listing.tBodies ?? listing.children];
  let showsAll = false;
  const toggle = button("", () => { showsAll = !showsAll; fold(); });
  listing.parentElement.after(html("div", {class: "filter"}, toggle));

  function fold() {
    let folded = 0, leading = 0, cause = null;
    for (const entry of entries.filter(entry => !entry.matches(".unmatched"))) {
      if ("dependant" in entry.dataset && !isFiltered()) {
        entry.classList.toggle("folded", cause.matches(".folded, :not(.open)"));
        continue;
      }
      cause = entry;
      const isMinor = "minor" in entry.dataset && !isFiltered() && !("minor" in entries[0].dataset);
      const isExtra = ++leading > FIRST_ENTRIES || isMinor;
      entry.classList.toggle("folded", isExtra && !showsAll);
      folded += isExtra;
    }
    listing.parentElement.querySelector(".folded-summary")?.toggleAttribute("hidden", isFiltered() || showsAll);
    toggle.textContent = showsAll ? "Show fewer" : `Show ${folded} more`;
    toggle.hidden = !folded;
  }
  return fold;
}

const listings = all(".listing").map(makeListing);
const narrowed = all(".listing, .causes, :not(.totals, .folded-summary) > .box").map(part => {
  const note = html("p", {class: "note", hidden: ""}, "Nothing here matches the filter.");
  (part.closest(".scroll") ?? part).after(note);
  return {part, note};
});

function applyFilter() {
  const words = search.value.toLowerCase().split(/\s+/);
  for (const {element, namespaces, text} of filterable) {
    // Entries without a namespace, such as DNS and nodes, concern every team.
    const isInNamespace = !namespace.value || !namespaces.length || namespaces.includes(namespace.value);
    element.classList.toggle("unmatched", !(isInNamespace && words.every(word => text.includes(word))));
  }
  for (const {part, note} of narrowed) {
    const matches = all(`${ENTRY}:not(.unmatched)`, part).length;
    note.hidden = !isFiltered() || matches > 0;
    const count = part.closest(".details > details")?.querySelector(".count");
    if (count) count.textContent = isFiltered() ? `${matches} matching` : count.dataset.rows;
  }
  all(".causes .further").forEach(further => { further.open = isFiltered(); });
  listings.forEach(fold => fold());
  document.body.classList.toggle("filtered", isFiltered());
}

function readFilter() {
  const fields = new URLSearchParams(location.hash.slice(1));
  namespace.value = knownNamespaces.has(fields.get("namespace")) ? fields.get("namespace") : "";
  search.value = fields.get("search") ?? "";
  applyFilter();
}

namespace.onchange = search.oninput = () => {
  applyFilter();
  const url = new URL(location);
  url.hash = new URLSearchParams([namespace, search].filter(field => field.value).map(field => [field.id, field.value]));
  history.replaceState(null, "", url);
};
addEventListener("hashchange", readFilter);
addEventListener("pageshow", readFilter);  // a reload restores the fields without an event
readFilter();
