// A schema of 30 fields fits the default fuel, even though the top level does not prepare the schema.
import { z } from "zod";

const labels = Object.fromEntries(Array.from({ length: 29 }, (_, i) => [`label${i}`, z.string().min(1).optional()]));
const Service = z.strictObject({ ...labels, replicas: z.int().max(50) });

export function validate(op: grove.Op): grove.Result {
  const result = Service.safeParse(JSON.parse(op.data));
  return result.success || z.prettifyError(result.error);
}
