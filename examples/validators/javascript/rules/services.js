// A service names an existing database, and at most doubles its replicas in one write.
export function validate(op) {
  if (op.path.startsWith("/databases/")) return checkDatabase(op.path);
  if (op.kind === "delete") return true;
  const { database, replicas } = JSON.parse(op.data);
  if (!Number.isInteger(replicas) || replicas < 1) return "replicas must be a positive integer";
  if (!grove.childrenAfter("/databases")?.includes(database)) return `the database ${database} does not exist`;
  if (op.old && replicas > 2 * JSON.parse(op.old.data).replicas) return "replicas may at most double";
  if (replicas === 1) grove.warn("a single replica has no failover");
  return true;
}

// A database stays while a service uses it. getAfter and childrenAfter see the result of the whole transaction.
function checkDatabase(path) {
  if (grove.getAfter(path)) return true;
  const uses = (name) => path === `/databases/${JSON.parse(grove.getAfter(`/services/${name}`).data).database}`;
  const user = grove.childrenAfter("/services")?.find(uses);
  return !user || `the service ${user} uses this database`;
}
