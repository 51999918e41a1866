// A service names an existing database, and at most doubles its replicas in one write.
export function validate(op) {
  const { database, replicas } = JSON.parse(op.data);
  if (!Number.isInteger(replicas) || replicas < 1) return "replicas must be a positive integer";
  if (!grove.childrenAfter("/databases")?.includes(database)) return `the database ${database} does not exist`;
  if (op.old && replicas > 2 * JSON.parse(op.old.data).replicas) return "replicas may at most double";
  if (replicas === 1) grove.warn("a single replica has no failover");
  return true;
}
