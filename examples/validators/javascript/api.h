/* The values and functions that a script sees. grove.d.ts describes them. */
#ifndef API_H
#define API_H

#include "grove.h"
#include "quickjs.h"

/* api_call is the state of the current call. */
extern struct api_call {
	const grove_write *write; /* NULL while the script loads */
	uint32_t op;
	JSValue misuse; /* an error that refuses the write even if the script has caught it, or undefined */
} api_call;

/* api_define defines the globals grove and console. */
void api_define(JSContext *js);

/* api_write converts a write and its operations. */
JSValue api_write(JSContext *js, const grove_write *write);

#endif
