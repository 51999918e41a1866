// The paths of a rule, as the tables show them.

/** Returns the patterns of a rule on one line. */
export function pathsOf({ paths, exclude }) {
  return [...paths ?? [], ...exclude?.length ? ["except", ...exclude] : []].join(" ");
}

/** Returns the node in which a rule is stored. */
export const rulePath = (name) => `/grove/validators/${name}`;
