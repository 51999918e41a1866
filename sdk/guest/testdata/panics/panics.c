/* See main.go. */
#include "grove.h"

grove_verdict grove_judge(const grove_write *write) {
	grove_log(write->ops[0].path);
	GROVE_ASSERT(write->ops[0].data.size > 3);
	return GROVE_ADMIT;
}
