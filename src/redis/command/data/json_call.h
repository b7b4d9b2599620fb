/*
 * json_call.h - what the JSON commands share: paths, values, and the one way in
 * which the values that a path matches are read or changed.
 *
 * A function that returns false has replied with an error.
 */
#ifndef REDIS_COMMAND_DATA_JSON_CALL_H
#define REDIS_COMMAND_DATA_JSON_CALL_H

#include "redis/command/collections.h"
#include "storage/types/json/compare.h"
#include "storage/types/json/jsonpath.h"
#include "storage/types/json/print.h"

#define JSON_NO_KEY                                                            \
    "ERR could not perform this operation on a key that doesn't exist"
#define JSON_NOT_ARRAY "does not exist or not an array"
#define JSON_NOT_BOOLEAN "does not exist or not a bool"
#define JSON_NOT_NUMBER "does not exist or not a number"
#define JSON_NOT_OBJECT "does not exist or not an object"
#define JSON_NOT_STRING "does not exist or not a string"

enum {
    JSON_NUMBERS = 1 << DOC_INTEGER | 1 << DOC_UNSIGNED | 1 << DOC_DOUBLE,
    JSON_ANY = (2 << DOC_OBJECT) - 1,
};

struct json_call {
    struct cmd_call *call;
    const struct collection *doc;        /* empty if the key is absent */
    struct collection *writable;         /* the same, or NULL */
    int64_t steps;                       /* see jsonpath_steps() */
    int64_t pattern_steps;               /* see jsonpath_pattern_steps() */
    uint64_t parser_bytes, change_bytes; /* taken from the budget (effects.h) */
    uint64_t grown_bytes;                /* of documents and change sets */
    size_t reply_end;                    /* the reply must not grow beyond it */
    struct bytes path_text;
    struct jsonpath path;
    struct buf matches;
    struct buf paths;         /* of JSON.GET */
    struct collection values; /* its roots are the JSON arguments */
    uint32_t value_count, value_depth;
    int64_t numbers[2];          /* the integer arguments */
    struct bytes name;           /* of a member that is being added */
    struct buf text;             /* for the reply */
    struct buf dropped, parents; /* IDs that JSON.DEL has seen */
    struct buf results; /* of a change: a struct doc_value for each match */
};

/* Call the handler with a json_call, and release that. */
void json_call_run(struct cmd_call *call,
                   void (*handler)(struct json_call *json));

/* Define run_NAME(), which does so for the handler NAME. */
#define JSON_HANDLER(name)                                                     \
    static void run_##name(struct cmd_call *call)                              \
    {                                                                          \
        json_call_run(call, name);                                             \
    }

/* Parse the one or two arguments from `at` on, if any, into json->numbers. */
bool json_call_integers(struct json_call *json, uint32_t at);
/* An argument beyond the last is the legacy root. Both replace earlier ones. */
bool json_call_path(struct json_call *json, uint32_t at);
bool json_call_values(struct json_call *json, uint32_t at, uint32_t count);
struct doc_value json_call_value(const struct json_call *json, uint32_t index);

/* Open the key of argument `at`, for writing if the command is a write. */
bool json_call_open(struct json_call *json, uint32_t at);
bool json_call_is_absent(const struct json_call *json);
/* Find the path's matches in the open document, which must exist. */
bool json_call_select(struct json_call *json);
uint32_t json_call_count(const struct json_call *json);
struct doc_node json_call_match(const struct json_call *json, uint32_t index);

/* A compact printer that appends to json->text. */
struct doc_printer json_call_printer(struct json_call *json);
/* Reply with an error about the path, such as "does not exist". */
void json_call_path_error(struct json_call *json, const char *problem);
extern const char json_call_too_complex[], json_call_too_long[];

/* ---- reading ---- */

struct json_read {
    uint32_t kinds; /* a bit for each enum doc_kind that it applies to */
    const char *wrong_kind; /* the problem with a legacy path otherwise */
    bool allows_absent_key, allows_absent_legacy_path; /* the reply is null */
    void (*reply)(struct json_call *json, const struct doc_value *value);
};

/* Reply with an array that has an element for each match, or for a legacy path
 * with the first of these. The key is argument 1 and the path has been parsed.
 */
void json_call_read(struct json_call *json, const struct json_read *read);
/* The same for a key that is open. */
void json_call_reply_each(struct json_call *json, const struct json_read *read);
/* Return false if the reply or the work has exceeded its limit. */
bool json_call_may_reply(const struct json_call *json);

/* ---- writing ---- */

/* Return NULL, or an error before changing anything. *result starts as null. */
typedef const char *json_applier(struct json_call *json,
                                 const struct doc_node *node,
                                 struct doc_value *result);

struct json_change {
    uint32_t kinds;
    const char *wrong_kind; /* NULL: a legacy path is like any other */
    bool adds_values;  /* the JSON arguments are stored at or in each match */
    bool adds_level;   /* in it */
    bool drops_values; /* it may remove what a container holds */
    json_applier *apply;
};

/* Change each selected match of these kinds, once, and fill json->results.
 * After a failure the command has changed nothing. */
bool json_call_apply(struct json_call *json, const struct json_change *change);
/* Open argument 1, which must exist, select and apply. A legacy path must match
 * a value of the right kind; *last is then the result of the last such value.
 */
bool json_call_write(struct json_call *json, const struct json_change *change,
                     const struct doc_value **last);
const struct doc_value *json_call_result(const struct json_call *json,
                                         uint32_t index);

#endif
