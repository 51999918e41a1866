// Accepts only a JSON document whose text begins with hello. Return true, or the reason to refuse the operation.
export function validate(op) {
  const { text } = JSON.parse(op.data);
  if (typeof text !== "string") return "text is required";
  return text.startsWith("hello") || "text must begin with hello";
}
