// Typed text that is not saved yet. The page asks before it drops any.

const drafts = new Set();

/** Asks before the tab is closed or reloaded while isTyped() is true. It returns a function that ends this. */
export function protect(isTyped) {
  drafts.add(isTyped);
  return () => drafts.delete(isTyped);
}

/** Reports whether text may be dropped: there is none, or the user agrees. */
export function mayDrop(typed) {
  return !typed || confirm("Discard what you have typed?");
}

addEventListener("beforeunload", (event) => {
  if ([...drafts].some((isTyped) => isTyped())) event.preventDefault();
});
