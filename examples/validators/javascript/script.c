/*
 * script.c loads the script from the rule's settings, and turns its results into verdicts. It frees no JavaScript values,
 * because each write starts from the snapshot of the heap.
 */
#include <ctype.h>
#include <stdlib.h>
#include <string.h>

#include "api.h"
#include "heap.h"

#define FILE_NAME "<script>"
#define STACK_SIZE (448 << 10) /* less than the stack that build.sh reserves */
#define GC_HEADROOM (4 << 20)  /* bytes that a write may allocate before the cycle collector runs */
#define MAX_LINES 4            /* of a stack trace that a reason names */

static JSContext *js;
static JSValue validate;

/* The rejected promises without a handler. */
static struct rejection {
	struct rejection *next;
	JSValue promise;
} *unhandled;

static void track_rejection(JSContext *js, JSValueConst promise, JSValueConst reason, bool handled, void *opaque) {
	if (!handled) {
		struct rejection *r = malloc(sizeof *r);
		*r = (struct rejection){unhandled, JS_DupValue(js, promise)};
		unhandled = r;
		return;
	}
	for (struct rejection **r = &unhandled; *r != NULL; r = &(*r)->next) {
		if (JS_IsStrictEqual(js, (*r)->promise, promise)) {
			*r = (*r)->next;
			return;
		}
	}
}

/* settle runs all pending jobs, and returns the awaited result or an exception. */
static JSValue settle(JSValue result) {
	if (JS_IsException(result))
		return result;
	for (JSContext *job; JS_IsJobPending(JS_GetRuntime(js));)
		if (JS_ExecutePendingJob(JS_GetRuntime(js), &job) < 0)
			return JS_EXCEPTION;
	if (!JS_IsUndefined(api_call.misuse))
		return JS_Throw(js, api_call.misuse);
	if (unhandled != NULL)
		return JS_Throw(js, JS_PromiseResult(js, unhandled->promise));
	switch (JS_PromiseState(js, result)) {
	case JS_PROMISE_PENDING: return JS_ThrowPlainError(js, "the script waits for a promise that never settles");
	case JS_PROMISE_REJECTED: return JS_Throw(js, JS_PromiseResult(js, result));
	case JS_PROMISE_FULFILLED: return JS_PromiseResult(js, result);
	default: return result;
	}
}

/* put_value appends a value as text, with one space for each run of white space. */
static void put_value(grove_text *reason, JSValue value) {
	const char *text = JS_ToCString(js, value);
	if (text == NULL)
		text = "(not printable)";
	for (const uint8_t *at = (const uint8_t *)text; *at != 0 && reason->size < GROVE_TEXT_SIZE; at++) {
		if (*at > ' ')
			reason->at[reason->size++] = *at;
		else if (at[1] > ' ' && reason->size > 0)
			grove_put(reason, " ");
	}
}

/* put_lines appends the first lines of a stack trace, as in "line 3, from line 9: ". */
static void put_lines(grove_text *reason, const char *stack) {
	int count = 0, previous = 0;
	while (count < MAX_LINES && stack != NULL && (stack = strstr(stack, FILE_NAME ":")) != NULL) {
		stack += strlen(FILE_NAME ":");
		int line = atoi(stack);
		if (line == previous)
			continue;
		grove_put(reason, count++ == 0 ? "line " : ", from line ");
		grove_put_int(reason, line);
		previous = line;
	}
	if (count > 0)
		grove_put(reason, ": ");
}

/* refuse_exception puts the lines first, because a long reason is truncated. */
static grove_verdict refuse_exception(void) {
	JSValue error = JS_GetException(js);
	grove_text reason = {0};
	if (JS_IsObject(error))
		put_lines(&reason, JS_ToCString(js, JS_GetPropertyStr(js, error, "stack")));
	else
		grove_put(&reason, "the script threw: ");
	put_value(&reason, error);
	return grove_refuse_text(api_call.op, GROVE_BAD_ARGUMENTS, &reason);
}

static grove_verdict verdict_of(JSValue result) {
	if (JS_IsException(result))
		return refuse_exception();
	if (JS_IsBool(result))
		return JS_ToBool(js, result) ? GROVE_ADMIT : grove_refuse(api_call.op, "validate returned false");
	grove_text reason = {0};
	if (JS_IsString(result))
		put_value(&reason, result);
	if (reason.size == 0) {
		grove_put(&reason, "validate must return true or a reason, but returned ");
		if (JS_IsString(result) || JS_IsObject(result))
			grove_put(&reason, JS_IsString(result) ? "an empty string" : "an object");
		else
			put_value(&reason, result);
	}
	return grove_refuse_text(api_call.op, GROVE_BAD_ARGUMENTS, &reason);
}

static JSModuleDef *refuse_import(JSContext *js, const char *name, void *opaque) {
	JS_ThrowReferenceError(js, "cannot import '%s': bundle the script into one file", name);
	return NULL;
}

static bool is_name_part(char c) { return isalnum((unsigned char)c) || c == '_' || c == '$'; }

/*
 * refuse_unnamed_state refuses a script that calls grove.get or grove.children. It spoils each mention in the source, so
 * that the compiler finds those outside of comments and strings.
 */
static grove_verdict refuse_unnamed_state(char *source, size_t size) {
	bool found = false;
	for (char *at = source; (at = strstr(at, "grove.")) != NULL; at++) {
		char *name = at + strlen("grove.");
		size_t length = strncmp(name, "get", 3) == 0 ? 3 : strncmp(name, "children", 8) == 0 ? 8 : 0;
		if (length > 0 && !is_name_part(name[length]) && (at == source || (!is_name_part(at[-1]) && at[-1] != '.'))) {
			*name = '@';
			found = true;
		}
	}
	if (!found || !JS_IsException(JS_Eval(js, source, size, FILE_NAME, JS_EVAL_TYPE_MODULE | JS_EVAL_FLAG_COMPILE_ONLY)))
		return GROVE_ADMIT;
	grove_text reason = {0};
	put_lines(&reason, JS_ToCString(js, JS_GetPropertyStr(js, JS_GetException(js), "stack")));
	grove_put(&reason, "grove.get and grove.children do not say which state they read: write grove.getAfter and "
	                   "grove.childrenAfter to see the result of the transaction, or grove.getBefore and grove.childrenBefore");
	return grove_refuse_text(0, GROVE_BAD_ARGUMENTS, &reason);
}

/* The script decides what it reads and which writes it checks, so its rule says that. */
GROVE_DECLARE(
	.name = "javascript",
	.version = "1.0.0",
	.description = "Runs the JavaScript in the rule's settings.",
	.reads = "none",
	.settings_schema = "{\"type\": \"string\", \"description\": \"A script in JavaScript.\"}",
);

/* With this export, the server refuses to install a rule without a script. */
__attribute__((export_name("grove_needs_settings"))) void grove_needs_settings(void) {}

grove_verdict grove_configure_with(grove_bytes settings) {
	JSRuntime *runtime = JS_NewRuntime();
	JS_SetMaxStackSize(runtime, STACK_SIZE);
	JS_SetHostPromiseRejectionTracker(runtime, track_rejection, NULL);
	JS_SetModuleLoaderFunc(runtime, NULL, refuse_import, NULL);
	js = JS_NewContext(runtime);
	api_call.misuse = JS_UNDEFINED;
	api_define(js);

	char *source = memcpy(grove_alloc_bytes(settings.size + 1), settings.at, settings.size); /* QuickJS needs a final zero */
	JSValue module = JS_Eval(js, source, settings.size, FILE_NAME, JS_EVAL_TYPE_MODULE | JS_EVAL_FLAG_COMPILE_ONLY);
	if (JS_IsException(module) || JS_IsException(settle(JS_EvalFunction(js, JS_DupValue(js, module)))))
		return refuse_exception();
	validate = JS_GetPropertyStr(js, JS_GetModuleNamespace(js, JS_VALUE_GET_PTR(module)), "validate");
	if (!JS_IsFunction(js, validate))
		return grove_refuse(0, "the script must export a function named validate");

	grove_verdict verdict = refuse_unnamed_state(source, settings.size);
	if (verdict != GROVE_ADMIT)
		return verdict;

	JS_RunGC(runtime);
	JSMemoryUsage usage;
	JS_ComputeMemoryUsage(runtime, &usage);
	JS_SetGCThreshold(runtime, usage.malloc_size + GC_HEADROOM);
	heap_save();
	return GROVE_ADMIT;
}

grove_verdict grove_judge(const grove_write *write) {
	if (js == NULL)
		return grove_refuse(0, "the rule has no script: name its file with --settings");
	heap_restore();
	unhandled = NULL;
	api_call = (struct api_call){.write = write, .misuse = JS_UNDEFINED};
	JSValue whole = api_write(js, write), ops = JS_GetPropertyStr(js, whole, "ops");
	for (; api_call.op < write->op_count; api_call.op++) {
		JSValue arguments[] = {JS_GetPropertyUint32(js, ops, api_call.op), whole};
		grove_verdict verdict = verdict_of(settle(JS_Call(js, validate, JS_UNDEFINED, 2, arguments)));
		if (verdict != GROVE_ADMIT)
			return verdict;
	}
	return GROVE_ADMIT;
}
