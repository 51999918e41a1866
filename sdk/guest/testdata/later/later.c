/* See main.go. */
#include "grove.h"

grove_verdict grove_judge(const grove_write *write) {
	for (uint32_t i = 0; i < write->op_count; i++) {
		grove_bytes data = write->ops[i].data;
		if (data.size == 0 || data.at[data.size - 1] != '!') {
			uint8_t *filled = memcpy(grove_alloc_bytes(data.size + 1), data.at, data.size);
			filled[data.size] = '!';
			grove_fill(i, (grove_bytes){filled, data.size + 1});
		}
		grove_node params = grove_params(i);
		if (params.present)
			grove_warn(i, params.data);
	}
	if (write->tree) {
		grove_warn(0, grove_get_after(grove_string("/after")).data);
		grove_names names = grove_children_after(grove_string("/after"));
		for (uint32_t i = 0; i < names.count; i++)
			grove_warn(0, names.at[i]);
	}
	return GROVE_ADMIT;
}
