// Typed text that is not saved yet, and saves that still run. The page asks before it drops either.

const drafts = new Set();

/** Asks before the tab is closed or reloaded while isTyped() is true. It returns a function that ends this. */
export function protect(isTyped) {
  drafts.add(isTyped);
  return () => drafts.delete(isTyped);
}

/** Reports whether a form may close: it has no typed text and no running save, or the user agrees. */
export function mayDrop(typed, saving = false) {
  if (saving) return confirm("The request is sent, and closing does not take it back. Close anyway? The page will report the outcome.");
  return !typed || confirm("Discard what you have typed?");
}

/**
 * Locks the fields of a form while work runs. The focus waits on the form's main button.
 * @param {HTMLFieldSetElement} fields @param {HTMLButtonElement} main @param {() => Promise<any>} work
 */
export async function locked(fields, main, work) {
  const focused = fields.contains(document.activeElement) && document.activeElement;
  if (focused) main.focus({ preventScroll: true });
  fields.disabled = main.ariaDisabled = true;
  try {
    return await work();
  } finally {
    fields.disabled = false;
    main.ariaDisabled = null;
    if (focused && document.activeElement === main) focused.focus({ preventScroll: true });
  }
}

/** Says how a failed write has ended. @param {Error & {unknown?: boolean}} error @param {string} done such as "saved" */
export function outcome(error, done) {
  const partly = /\d+ of \d+ changes are made|the nodes are written/.test(error.message);
  return `${error.unknown ? `Unknown whether ${done}` : partly ? `Partly ${done}` : `Not ${done}`}: ${error.message}`;
}

addEventListener("beforeunload", (event) => {
  if ([...drafts].some((isTyped) => isTyped())) event.preventDefault();
});
