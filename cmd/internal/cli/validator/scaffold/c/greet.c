/* Greet is a validator that accepts only data that begins with a given word. README.md explains how to use it. */
#include "grove.h"

GROVE_DECLARE(
	.name = "greet",
	.version = "0.1.0",
	.description = "Accepts only data that begins with a given word.",
	.reads = "none", /* with old, it sees the nodes that a write changes; with tree, all nodes */
	.kinds = "create,set",
	.settings_schema = "{\"type\": \"string\", \"description\": \"Lines such as: word hello\"}",
);

/* The beginning that data must have, if the settings have one. */
static grove_bytes configured;

static grove_bytes word(void) { return configured.at != NULL ? configured : grove_string("hello"); }

/* Reads the settings when the module starts. If it returns a refusal, the server refuses the rule. */
grove_verdict grove_configure_with(grove_bytes settings) {
	grove_bytes key, value;
	while (grove_line(&settings, &key, &value)) {
		if (!grove_equal(key, grove_string("word")) || value.size == 0)
			return grove_refuse(0, "the settings must have lines such as: word hello");
		configured = grove_keep(value);
	}
	return GROVE_ADMIT;
}

static bool writes_data(const grove_op *op) {
	switch (op->kind) {
	case GROVE_CREATE:
	case GROVE_CREATE2:
	case GROVE_CREATE_CONTAINER:
	case GROVE_CREATE_TTL:
	case GROVE_SET_DATA:
		return true;
	}
	return false;
}

/* Returns the reason to refuse a write, or GROVE_ADMIT to accept it. */
grove_verdict grove_judge(const grove_write *write) {
	for (uint32_t i = 0; i < write->op_count; i++) {
		const grove_op *op = &write->ops[i];
		if (writes_data(op) && !grove_has_prefix(op->data, word())) {
			grove_text reason = {0};
			grove_put_bytes(&reason, op->path);
			grove_put(&reason, ": must begin with ");
			grove_put_bytes(&reason, word());
			return grove_refuse_text(i, GROVE_BAD_ARGUMENTS, &reason);
		}
	}
	return GROVE_ADMIT;
}
