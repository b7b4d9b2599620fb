/*
 * Conditions on a string's value, and the commands that exist for them: DIGEST,
 * DELEX (both of Redis 8.4) and DELIFEQ (of Valkey 9).
 */
#include "base/hash.h"
#include "redis/command/data.h"
#include "redis/command/data/arguments.h"
#include "redis/command/data/string_inside.h"

#include <inttypes.h>
#include <stdio.h>

enum { DIGEST_DIGITS = 16 };

/* Clients compute digests too: it is XXH3 with 64 bits and no seed. */
static void
format_digest(char out[DIGEST_DIGITS + 1], const struct object *object)
{
    char scratch[OBJECT_TEXT_ROOM];

    (void)snprintf(out, DIGEST_DIGITS + 1, "%016" PRIx64,
                   hash_plain(object_text(object, scratch)));
}

enum string_test
string_test_of(struct bytes word)
{
    static const char *const names[] = {[STRING_IF_EQUAL] = "ifeq",
                                        [STRING_IF_OTHER] = "ifne",
                                        [STRING_IF_DIGEST] = "ifdeq",
                                        [STRING_IF_OTHER_DIGEST] = "ifdne"};
    size_t i;

    for (i = STRING_IF_EQUAL; i < ARRAY_LEN(names); i++) {
        if (bytes_is_nocase(word, names[i])) return (enum string_test)i;
    }
    return STRING_NO_TEST;
}

bool
string_passes(struct cmd_call *call, struct string_condition condition,
              const struct object *object, bool *passes)
{
    char scratch[OBJECT_TEXT_ROOM], digest[DIGEST_DIGITS + 1];
    enum string_test test = condition.test;
    bool is_equal;

    if (object == NULL) {
        is_equal = false;
    } else if (!data_is_text(call, object)) {
        return false;
    } else if (test == STRING_IF_EQUAL || test == STRING_IF_OTHER) {
        is_equal = bytes_equal(object_text(object, scratch), condition.operand);
    } else if (condition.operand.size != DIGEST_DIGITS) {
        return arguments_fail(call,
                              "ERR must be exactly 16 hexadecimal characters");
    } else {
        format_digest(digest, object);
        is_equal = bytes_is_nocase(condition.operand, digest);
    }
    *passes = is_equal == (test == STRING_IF_EQUAL || test == STRING_IF_DIGEST);
    return true;
}

static void
run_digest(struct cmd_call *call)
{
    const struct object *object = cmd_read(call, &call->key);
    char digest[DIGEST_DIGITS + 1];

    if (object == NULL) {
        reply_null(call->reply);
    } else if (data_is_text(call, object)) {
        format_digest(digest, object);
        reply_bulk_str(call->reply, digest);
    }
}

static void
delete_if(struct cmd_call *call, const struct object *object,
          struct string_condition condition)
{
    bool passes = false;

    if (!string_passes(call, condition, object, &passes)) return;
    reply_int(call->reply,
              passes && store_delete(call->store, &call->key, call->wall_ms));
}

static void
run_delifeq(struct cmd_call *call)
{
    delete_if(call, cmd_peek(call, &call->key),
              (struct string_condition){STRING_IF_EQUAL, call->args[2]});
}

static void
run_delex(struct cmd_call *call)
{
    const struct object *object;
    enum string_test test;

    if (call->arg_count == 2) {
        reply_int(call->reply, data_delete(call, &call->key));
        return;
    }
    if (call->arg_count != 4) {
        (void)arguments_arity_error(call);
        return;
    }
    object = cmd_peek(call, &call->key);
    test = string_test_of(call->args[2]);
    if (object == NULL) {
        reply_int(call->reply, 0);
    } else if (object_type(object) != TYPE_STRING) {
        reply_error(call->reply, "ERR Key should be of string type if "
                                 "conditions are specified");
    } else if (test == STRING_NO_TEST) {
        reply_error(call->reply,
                    "ERR Invalid condition. Use IFEQ, IFNE, IFDEQ, or IFDNE");
    } else {
        delete_if(call, object, (struct string_condition){test, call->args[3]});
    }
}

static enum write_class
classify_delex(const struct bytes *args, uint32_t count)
{
    (void)args;
    return count == 2 ? WRITE_DELETE : WRITE_CONDITIONAL;
}

/* clang-format off */
const struct cmd_spec cmd_string_condition_table[] = {
    {.name = "digest", .group = "string",
     .args_min = 2, .args_max = 2,
     .flags = CMD_READONLY | CMD_FAST,
     .key_first = 1, .key_last = 1, .key_step = 1,
     .run = run_digest, .acl = "read string fast",
     .key_spec = "RO access", .since = "8.4.0",
     .complexity = "O(N) for a value of N bytes",
     .summary = "Returns the XXH3 hash of a string, for IFDEQ and IFDNE.",
     .syntax = "key"},
    {.name = "delifeq", .group = "string",
     .args_min = 3, .args_max = 3,
     .flags = CMD_WRITE | CMD_FAST,
     .key_first = 1, .key_last = 1, .key_step = 1,
     .run = run_delifeq, .acl = "write string fast",
     .key_spec = "RM delete", .since = "9.0.0",
     .complexity = "O(N) for a value of N bytes",
     .summary = "Deletes a string if it has the given value.",
     .syntax = "key value"},
    {.name = "delex", .group = "string",
     .args_min = 2, .args_max = CMD_ARGS_ANY,
     .flags = CMD_WRITE | CMD_FAST,
     .key_first = 1, .key_last = 1, .key_step = 1,
     .classify = classify_delex,
     .run = run_delex, .acl = "write string fast",
     .key_spec = "RW delete variable_flags", .since = "8.4.0",
     .complexity = "O(N) for a value of N bytes",
     .summary = "Deletes a key, if its value or digest passes a test.",
     .syntax = "key [IFEQ value | IFNE value | IFDEQ digest | IFDNE digest]"},
    {.name = NULL},
};
/* clang-format on */
