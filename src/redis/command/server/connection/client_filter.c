/*
 * A test is: u8 field | u8 1 if negated | bytes operand. A filter that is given
 * twice keeps its last operand, so there are few tests however long the command
 * is. IDs add up, and are sorted.
 */
#include "redis/command/server/connection/client_filter.h"

#include "base/err.h"
#include "base/number.h"
#include "bus/wire.h"
#include "redis/command/acl/users.h"
#include "redis/command/data.h"
#include "redis/command/data/arguments.h"
#include "redis/command/server/admin.h"
#include "redis/command/server/connection/client_line.h"

#include <stdlib.h>

enum field {
    BY_ID,
    BY_TYPE,
    BY_USER,
    BY_ADDRESS,
    BY_LOCAL_ADDRESS,
    BY_HOST,
    BY_CLIENT_NAME,
    BY_LIBRARY,
    BY_LIBRARY_VERSION,
    BY_DATABASE,
    BY_FLAGS,
    BY_CAPABILITY,
    BY_AGE, /* from here on, there is no NOT- form */
    BY_IDLE_TIME,
    FIELD_COUNT
};

static const char *const field_names[FIELD_COUNT] = {
    "id",       "type",    "user", "addr",  "laddr", "ip",     "name",
    "lib-name", "lib-ver", "db",   "flags", "capa",  "maxage", "idle"};

/* Those of Valkey. Some never appear here. */
static const char FLAG_LETTERS[] = "AbBcdeEiIMNOPrRStTuUx";

struct test {
    enum field field;
    bool is_negated;
    struct bytes operand;
};

/* ---- parsing ---- */

struct parser {
    struct cmd_call *call;
    struct client_query *query;
    struct buf *ids;
    struct buf excluded; /* the IDs of NOT-ID */
    struct test tests[FIELD_COUNT][2];
    bool is_given[FIELD_COUNT][2];
};

static bool
find_field(struct bytes word, struct test *test)
{
    const struct bytes prefix = BYTES_LIT("not-");
    uint32_t end = FIELD_COUNT, i;

    test->is_negated =
        word.size > prefix.size &&
        bytes_is_nocase(bytes_of(word.data, prefix.size), "not-");
    if (test->is_negated) {
        word = user_skip(word, prefix.size);
        end = BY_AGE;
    }
    for (i = 0; i < end; i++) {
        test->field = (enum field)i;
        if (bytes_is_nocase(word, field_names[i])) return true;
    }
    return false;
}

static bool
check_type(struct cmd_call *call, struct test *test)
{
    static const char *const names[] = {"normal", "pubsub", "replica",
                                        "slave",  "master", "primary"};
    size_t i;

    for (i = 0; i < ARRAY_LEN(names); i++) {
        if (!bytes_is_nocase(test->operand, names[i])) continue;
        test->operand = bytes_str(names[i]);
        return true;
    }
    reply_errorf(call->reply, "ERR Unknown client type '%s'",
                 admin_quote(test->operand).text);
    return false;
}

static bool
has_all_letters(const char *letters, struct bytes wanted)
{
    size_t i;

    for (i = 0; i < wanted.size; i++) {
        if (memchr(letters, wanted.data[i], strlen(letters)) == NULL)
            return false;
    }
    return true;
}

static bool
check_letters(struct cmd_call *call, const struct test *test)
{
    bool is_flags = test->field == BY_FLAGS;
    const char *negated = is_flags ? "NOT-FLAGS" : "NOT-CAPA";

    if (test->operand.size < sizeof(FLAG_LETTERS) &&
        has_all_letters(is_flags ? FLAG_LETTERS : "r", test->operand))
        return true;
    reply_errorf(call->reply, "ERR Unknown %s found in the %s filter: %s",
                 field_names[test->field],
                 test->is_negated ? negated : "provided",
                 admin_quote(test->operand).text);
    return false;
}

static bool
check_number(struct cmd_call *call, const struct test *test)
{
    int64_t last_db =
        settings_int(call->env->shared->settings, SETTING_DATABASES) - 1;
    bool is_db = test->field == BY_DATABASE;
    const char *db_name = test->is_negated ? "NOT-DB" : "DB";
    const char *name = is_db ? db_name : field_names[test->field];
    int64_t value;

    if (!number_parse_int(test->operand, &value)) {
        reply_errorf(call->reply, "ERR %s is not an integer or out of range",
                     name);
    } else if (is_db && (value < 0 || value > last_db)) {
        reply_errorf(call->reply, "ERR %s number should be between 0 and %d",
                     name, (int)last_db);
    } else if (!is_db && value <= 0) {
        reply_errorf(call->reply, "ERR %s should be greater than 0", name);
    } else {
        return true;
    }
    return false;
}

static bool
check_operand(struct cmd_call *call, struct test *test)
{
    enum field field = test->field;

    if (field == BY_TYPE) return check_type(call, test);
    if (field == BY_FLAGS || field == BY_CAPABILITY)
        return check_letters(call, test);
    if (field == BY_DATABASE || field >= BY_AGE)
        return check_number(call, test);
    if (field != BY_USER ||
        users_exists(&call->env->shared->users, test->operand))
        return true;
    reply_errorf(call->reply, "ERR No such user '%s'",
                 admin_quote(test->operand).text);
    return false;
}

static bool
is_filter(struct bytes word)
{
    struct test test;

    return find_field(word, &test) || bytes_is_nocase(word, "skipme");
}

/* Read the numbers from *at on. The errors are those of Redis 7. */
static bool
parse_ids(struct parser *parser, uint32_t *at, struct buf *ids)
{
    struct cmd_call *call = parser->call;
    bool is_kill = parser->query->is_kill;
    uint32_t first = *at;
    int64_t id;

    for (; *at < call->arg_count && number_parse_int(call->args[*at], &id) &&
           (id > 0 || !is_kill);
         ++*at) {
        if (buf_add(ids, &id, sizeof(id)) != ERR_OK) {
            data_no_memory(call);
            return false;
        }
    }
    if (is_kill) {
        return *at > first ||
               arguments_fail(call, "ERR client-id should be greater than 0");
    }
    return (*at > first &&
            (*at == call->arg_count || is_filter(call->args[*at]))) ||
           arguments_fail(call, "ERR Invalid client ID");
}

/* Parse one filter and move *at past it. */
static bool
parse_filter(struct parser *parser, uint32_t *at)
{
    struct cmd_call *call = parser->call;
    struct bytes name = call->args[(*at)++];
    struct test test;

    if (*at == call->arg_count || !is_filter(name))
        return arguments_syntax_error(call);
    if (!find_field(name, &test)) {
        parser->query->skip_me = cmd_arg_is(call, *at, "yes");
        return cmd_arg_is(call, (*at)++, "no") || parser->query->skip_me ||
               arguments_syntax_error(call);
    }
    if (test.field == BY_ID) {
        return parse_ids(parser, at,
                         test.is_negated ? &parser->excluded : parser->ids);
    }
    test.operand = call->args[(*at)++];
    parser->is_given[test.field][test.is_negated] = true;
    parser->tests[test.field][test.is_negated] = test;
    return check_operand(call, &parser->tests[test.field][test.is_negated]);
}

/* The IDs inside a test are not aligned. */
static int
compare_ids(const void *one, const void *other)
{
    return memcmp(one, other, sizeof(uint64_t));
}

static bool
put_test(struct buf *out, const struct test *test)
{
    if (buf_reserve(out, 2 + 10 + test->operand.size) != ERR_OK) return false;
    wire_put_u8(out, (uint8_t)test->field);
    wire_put_u8(out, test->is_negated);
    wire_put_bytes(out, test->operand);
    return true;
}

static bool
put_tests(struct parser *parser, struct buf *out)
{
    struct buf *excluded = &parser->excluded;
    uint32_t i;

    for (i = 0; i < 2 * FIELD_COUNT; i++) {
        if (parser->is_given[i / 2][i % 2] &&
            !put_test(out, &parser->tests[i / 2][i % 2]))
            return false;
    }
    if (excluded->used == 0) return true;
    qsort(excluded->data, excluded->used / sizeof(uint64_t), sizeof(uint64_t),
          compare_ids);
    return put_test(out, &(struct test){BY_ID, true, buf_bytes(excluded)});
}

bool
client_filters_parse(struct cmd_call *call, struct client_filters *filters,
                     struct client_query *query)
{
    struct parser parser = {.call = call, .query = query, .ids = &filters->ids};
    bool is_ok = true;
    uint32_t at = 2;

    if (query->is_old_style) {
        parser.is_given[BY_ADDRESS][0] = true;
        parser.tests[BY_ADDRESS][0] =
            (struct test){BY_ADDRESS, false, call->args[at++]};
    }
    while (is_ok && at < call->arg_count)
        is_ok = parse_filter(&parser, &at);
    if (is_ok && !put_tests(&parser, &filters->tests)) {
        data_no_memory(call);
        is_ok = false;
    }
    buf_deinit(&parser.excluded);
    query->ids = (void *)filters->ids.data;
    query->id_count = (uint32_t)(filters->ids.used / sizeof(uint64_t));
    query->tests = buf_bytes(&filters->tests);
    return is_ok;
}

void
client_filters_deinit(struct client_filters *filters)
{
    buf_deinit(&filters->ids);
    buf_deinit(&filters->tests);
}

/* ---- testing ---- */

static bool
is_text(struct bytes operand, const char *text)
{
    return text != NULL && bytes_equal(operand, bytes_str(text));
}

static bool
has_field(const struct client *client, const struct test *test, int64_t now_ms)
{
    struct bytes operand = test->operand;
    char flags[CLIENT_LINE_FLAGS_ROOM];
    int64_t number = 0;

    (void)number_parse_int(operand, &number);
    switch (test->field) {
    case BY_ID:
        return bsearch(&client->id, operand.data,
                       operand.size / sizeof(uint64_t), sizeof(uint64_t),
                       compare_ids) != NULL;
    case BY_TYPE: return is_text(operand, client_line_type(client));
    case BY_USER: return bytes_equal(operand, user_name(client->user));
    case BY_ADDRESS: return is_text(operand, client->address);
    case BY_LOCAL_ADDRESS: return is_text(operand, client->local_address);
    case BY_HOST: return bytes_equal(operand, client_host(client->address));
    case BY_CLIENT_NAME: return is_text(operand, client->name);
    case BY_LIBRARY: return is_text(operand, client->lib_name);
    case BY_LIBRARY_VERSION: return is_text(operand, client->lib_version);
    case BY_DATABASE: return client->db == number;
    case BY_FLAGS:
        client_line_flags(client, flags);
        return has_all_letters(flags, operand);
    case BY_CAPABILITY: return client->takes_redirects || operand.size == 0;
    case BY_AGE: return (now_ms - client->created_ms) / 1000 >= number;
    case BY_IDLE_TIME: return (now_ms - client->last_ms) / 1000 >= number;
    case FIELD_COUNT: break;
    }
    return false;
}

bool
client_filters_pass(struct bytes tests, const struct client *client,
                    int64_t now_ms)
{
    struct wire_reader reader = wire_reader(tests);

    while (!wire_is_done(&reader)) {
        struct test test = {.field = (enum field)wire_u8(&reader)};

        test.is_negated = wire_u8(&reader) != 0;
        test.operand = wire_bytes(&reader);
        if (has_field(client, &test, now_ms) == test.is_negated) return false;
    }
    return true;
}
