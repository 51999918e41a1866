#include "api.h"

struct api_call api_call;

/* misuse throws an error that is caused by the rule or the script, and not by the data. */
static JSValue misuse(JSContext *js, const char *message) {
	JS_ThrowTypeError(js, "%s", message);
	api_call.misuse = JS_GetException(js);
	return JS_Throw(js, JS_DupValue(js, api_call.misuse));
}

static JSValue throw_no_old(JSContext *js, JSValueConst self, int argc, JSValueConst *argv) {
	return misuse(js, "op.old needs a rule with --reads old");
}

static JSValue throw_not_text(JSContext *js, JSValueConst self, int argc, JSValueConst *argv) {
	return JS_ThrowTypeError(js, "the data is not UTF-8");
}

static void set(JSContext *js, JSValue object, const char *name, JSValue value) {
	JS_DefinePropertyValueStr(js, object, name, value, JS_PROP_C_W_E);
}

/* set_getter defines a property that is not enumerable, so that JSON.stringify skips it. */
static void set_getter(JSContext *js, JSValue object, const char *name, JSCFunction *getter) {
	JS_DefinePropertyGetSet(js, object, JS_NewAtom(js, name), JS_NewCFunction(js, getter, name, 0), JS_UNDEFINED, 0);
}

static JSValue new_string(JSContext *js, grove_bytes text) { return JS_NewStringLen(js, (const char *)text.at, text.size); }

/* new_session returns a string, because a JavaScript number cannot hold 64 bits. */
static JSValue new_session(JSContext *js, int64_t id) {
	grove_text text;
	text.size = 0;
	grove_put_int(&text, id);
	return new_string(js, (grove_bytes){text.at, text.size});
}

static bool is_utf8(grove_bytes text) {
	static const uint32_t least[] = {0, 0x80, 0x800, 0x10000};
	for (uint32_t i = 0; i < text.size;) {
		uint32_t c = text.at[i++];
		if (c < 0x80)
			continue;
		uint32_t more = c < 0xe0 ? 1 : c < 0xf0 ? 2 : 3;
		if (c < 0xc0 || c > 0xf4 || more > text.size - i)
			return false;
		c &= 0x3f >> more;
		for (uint32_t end = i + more; i < end; i++) {
			if ((text.at[i] & 0xc0) != 0x80)
				return false;
			c = c << 6 | (text.at[i] & 0x3f);
		}
		if (c < least[more] || c > 0x10ffff || (c >= 0xd800 && c < 0xe000))
			return false;
	}
	return true;
}

static void set_data(JSContext *js, JSValue object, grove_bytes data) {
	if (is_utf8(data))
		set(js, object, "data", new_string(js, data));
	else
		set_getter(js, object, "data", throw_not_text);
	JS_DefinePropertyValueStr(js, object, "bytes", data.at == NULL ? JS_NULL : JS_NewUint8ArrayCopy(js, data.at, data.size), 0);
}

static JSValue new_node(JSContext *js, grove_node node) {
	if (!node.present)
		return JS_NULL;
	JSValue object = JS_NewObject(js);
	set_data(js, object, node.data);
	set(js, object, "version", JS_NewInt32(js, node.version));
	set(js, object, "ctime", JS_NewInt64(js, node.ctime));
	set(js, object, "mtime", JS_NewInt64(js, node.mtime));
	set(js, object, "owner", node.owner == 0 ? JS_NULL : new_session(js, node.owner));
	return object;
}

static JSValue new_names(JSContext *js, grove_names names) {
	if (!names.present)
		return JS_NULL;
	JSValue list = JS_NewArray(js);
	for (uint32_t i = 0; i < names.count; i++)
		JS_SetPropertyUint32(js, list, i, new_string(js, names.at[i]));
	return list;
}

static JSValue new_identity(JSContext *js, grove_identity identity) {
	JSValue object = JS_NewObject(js);
	set(js, object, "scheme", new_string(js, identity.scheme));
	set(js, object, "id", new_string(js, identity.id));
	return object;
}

static const char *kind_name(int32_t kind) {
	switch (kind) {
	case GROVE_CREATE: case GROVE_CREATE2: case GROVE_CREATE_CONTAINER: case GROVE_CREATE_TTL: return "create";
	case GROVE_SET_DATA: return "set";
	case GROVE_DELETE: return "delete";
	case GROVE_SET_ACL: return "acl";
	case GROVE_CHECK: return "check";
	}
	GROVE_PANIC("unknown kind of operation");
}

static JSValue new_op(JSContext *js, const grove_op *op) {
	JSValue object = JS_NewObject(js), acl = JS_NewArray(js);
	bool both = op->mode == GROVE_EPHEMERAL_SEQUENTIAL;
	set(js, object, "kind", JS_NewString(js, kind_name(op->kind)));
	set(js, object, "path", new_string(js, op->path));
	set_data(js, object, op->data);
	set(js, object, "version", JS_NewInt32(js, op->version));
	set(js, object, "ephemeral", JS_NewBool(js, both || op->mode == GROVE_EPHEMERAL));
	set(js, object, "sequential", JS_NewBool(js, both || op->mode == GROVE_PERSISTENT_SEQUENTIAL || op->mode == GROVE_TTL_SEQUENTIAL));
	for (uint32_t i = 0; i < op->acl_count; i++) {
		JSValue entry = new_identity(js, op->acl[i].who);
		set(js, entry, "perms", JS_NewUint32(js, op->acl[i].perms));
		JS_SetPropertyUint32(js, acl, i, entry);
	}
	set(js, object, "acl", acl);
	if (op->old != NULL)
		set(js, object, "old", new_node(js, *op->old));
	else
		set_getter(js, object, "old", throw_no_old);
	return object;
}

JSValue api_write(JSContext *js, const grove_write *write) {
	JSValue object = JS_NewObject(js), identities = JS_NewArray(js), ops = JS_NewArray(js);
	for (uint32_t i = 0; i < write->identity_count; i++)
		JS_SetPropertyUint32(js, identities, i, new_identity(js, write->identities[i]));
	for (uint32_t i = 0; i < write->op_count; i++)
		JS_SetPropertyUint32(js, ops, i, new_op(js, &write->ops[i]));
	JS_FreezeObject(js, ops); /* a script that sorted or shortened the list would skip operations */
	set(js, object, "time", JS_NewInt64(js, write->time));
	set(js, object, "session", new_session(js, write->session));
	set(js, object, "identities", identities);
	set(js, object, "ops", ops);
	return object;
}

enum { GET, GET_AFTER, CHILDREN, CHILDREN_AFTER, PARAMS, WARN, FUNCTIONS };

static const char *const function_names[FUNCTIONS] = {"getBefore", "getAfter", "childrenBefore", "childrenAfter", "params", "warn"};

static JSValue call_host(JSContext *js, JSValueConst self, int argc, JSValueConst *argv, int function) {
	if (api_call.write == NULL)
		return misuse(js, "the functions of grove work only during validate");
	if (function == PARAMS)
		return new_node(js, grove_params(api_call.op));
	if (function <= CHILDREN_AFTER && !api_call.write->tree)
		return misuse(js, "reading other nodes needs a rule with --reads tree");
	if (!JS_IsString(argv[0]))
		return JS_ThrowTypeError(js, "grove.%s takes a string", function_names[function]);
	size_t size;
	const char *text = JS_ToCStringLen(js, &size, argv[0]);
	if (text == NULL)
		return JS_EXCEPTION;
	grove_bytes argument = {(const uint8_t *)text, size};
	JSValue result = JS_UNDEFINED;
	switch (function) {
	case GET: result = new_node(js, grove_get(argument)); break;
	case GET_AFTER: result = new_node(js, grove_get_after(argument)); break;
	case CHILDREN: result = new_names(js, grove_children(argument)); break;
	case CHILDREN_AFTER: result = new_names(js, grove_children_after(argument)); break;
	case WARN: grove_warn(api_call.op, argument); break;
	}
	JS_FreeCString(js, text);
	return result;
}

/* console_log prints objects as JSON. It never throws, so that logging cannot refuse a write. */
static JSValue console_log(JSContext *js, JSValueConst self, int argc, JSValueConst *argv) {
	grove_text line = {0};
	for (int i = 0; i < argc; i++) {
		bool json = JS_IsObject(argv[i]) && !JS_IsError(argv[i]) && !JS_IsFunction(js, argv[i]);
		JSValue value = json ? JS_JSONStringify(js, argv[i], JS_UNDEFINED, JS_UNDEFINED) : JS_DupValue(js, argv[i]);
		const char *text = JS_IsException(value) ? NULL : JS_ToCString(js, value);
		if (text == NULL)
			JS_FreeValue(js, JS_GetException(js));
		grove_put(&line, i > 0 ? " " : "");
		grove_put(&line, text != NULL ? text : "(not printable)");
		JS_FreeCString(js, text);
		JS_FreeValue(js, value);
	}
	grove_log((grove_bytes){line.at, line.size});
	return JS_UNDEFINED;
}

void api_define(JSContext *js) {
	static const char *const levels[] = {"log", "debug", "info", "warn", "error"};
	JSValue global = JS_GetGlobalObject(js), grove = JS_NewObject(js), console = JS_NewObject(js);
	for (int i = 0; i < FUNCTIONS; i++)
		set(js, grove, function_names[i], JS_NewCFunctionMagic(js, call_host, function_names[i], 1, JS_CFUNC_generic_magic, i));
	for (size_t i = 0; i < sizeof levels / sizeof *levels; i++)
		set(js, console, levels[i], JS_NewCFunction(js, console_log, levels[i], 0));
	set(js, global, "grove", grove);
	set(js, global, "console", console);

	/* By default, zod compiles a schema at its first use. Every write would repeat that work, at six times the fuel. */
	JSValue zod = JS_NewObject(js);
	set(js, zod, "jitless", JS_TRUE);
	set(js, global, "__zod_globalConfig", zod);
}
