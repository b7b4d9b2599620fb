#include "redis/command/acl/check.h"

#include "base/glob.h"
#include "base/memory.h"
#include "base/number.h"
#include "redis/command/acl/category.h"
#include "redis/command/key_specs.h"
#include "redis/command/server/ring/view.h"

enum { ARGS_FEW = 32 };

struct request {
    const struct cmd_spec *spec;
    const struct bytes *args;
    uint32_t arg_count;
    const uint32_t *keys; /* argument indexes */
    uint32_t key_count;
    uint32_t db;
};

static bool
allows_first_arg(const struct selector *selector, const struct request *request)
{
    struct bytes rest = buf_bytes(&selector->first_args), word;
    struct bytes name = bytes_str(request->spec->name), arg;

    if (request->arg_count < 2) return false;
    arg = request->args[1];
    while (ascii_next_word(&rest, &word)) {
        size_t i = 0;

        if (word.size != name.size + 1 + arg.size ||
            memcmp(word.data, name.data, name.size) != 0 ||
            word.data[name.size] != '|')
            continue;
        for (; i < arg.size; i++) {
            char c = arg.data[i];

            if (c >= 'A' && c <= 'Z') c |= 0x20;
            if (c != word.data[name.size + 1 + i]) break;
        }
        if (i == arg.size) return true;
    }
    return false;
}

static bool
allows_command(const struct selector *selector, const struct request *request)
{
    uint32_t index = request->spec->index;

    return (selector->commands[index / 64] >> index % 64 & 1) ||
           (request->spec->flags & CMD_NO_AUTH) ||
           view_is_narrowing(request->spec, request->args,
                             request->arg_count) ||
           allows_first_arg(selector, request);
}

/* ---- keys ---- */

/* It is 0 for commands such as EXISTS and STRLEN, which any pattern allows. */
static int
needed_access(const struct request *request, uint32_t at)
{
    const char *flags =
        key_spec_flags(request->spec, request->args, request->arg_count, at);
    bool writes = strstr(flags, "insert") != NULL ||
                  strstr(flags, "update") != NULL ||
                  strstr(flags, "delete") != NULL;

    return (strstr(flags, "access") != NULL ? USER_READ : 0) |
           (writes ? USER_WRITE : 0);
}

static bool
allows_key(const struct selector *selector, const struct request *request,
           uint32_t at)
{
    struct bytes rest = buf_bytes(&selector->keys), word;
    /* This much always suffices, and is much quicker to find. */
    int most =
        request->spec->flags & CMD_READONLY ? USER_READ : USER_READ_WRITE;

    while (ascii_next_word(&rest, &word)) {
        int missing = ~(word.data[0] - '0');

        if (glob_match(user_skip(word, 1), request->args[at], false) &&
            (!(most & missing) || !(needed_access(request, at) & missing)))
            return true;
    }
    return false;
}

static bool
reads_all_keys(const struct selector *selector)
{
    struct bytes rest = buf_bytes(&selector->keys), word;

    while (ascii_next_word(&rest, &word)) {
        if (word.size == 2 && word.data[0] == '0' + USER_READ &&
            word.data[1] == '*')
            return true;
    }
    return selector->has_all_keys;
}

/* Return true if the pattern is a start of the prefix, followed by a star. */
static bool
covers_prefix(struct bytes pattern, struct bytes prefix)
{
    size_t at = 0;

    for (size_t i = 0; at + 1 < pattern.size; i++, at++) {
        if (pattern.data[at] == '[') return false;
        at += pattern.data[at] == '\\';
        if (i == prefix.size || pattern.data[at] != prefix.data[i])
            return false;
    }
    return at < pattern.size && pattern.data[at] == '*';
}

static bool
allows_prefix(const struct selector *selector, struct bytes prefix, int access)
{
    struct bytes rest = buf_bytes(&selector->keys), word;

    while (ascii_next_word(&rest, &word)) {
        if (covers_prefix(user_skip(word, 1), prefix))
            access &= ~(word.data[0] - '0');
    }
    return access == 0 || selector->has_all_keys;
}

/* Write the indexes of the key arguments, and return their number. */
static uint32_t
find_keys(const struct request *request, uint32_t *keys)
{
    const struct cmd_spec *spec = request->spec;
    int32_t count;

    /* KULA.LOCAL and the like read one node's copy and are not routed. */
    if (spec->key_shape == CMD_KEYS_NONE && spec->key_first == 0 &&
        spec->key_spec != NULL) {
        keys[0] = 1;
        return 1;
    }
    if (spec->flags & CMD_PUBSUB) return 0;
    count = cmd_keys(spec, request->args, request->arg_count, keys);
    return count > 0 ? (uint32_t)count : 0;
}

/* ---- channels ---- */

static bool
allows_channel(const struct selector *selector, struct bytes name,
               bool is_pattern)
{
    struct bytes rest = buf_bytes(&selector->channels), word;

    while (ascii_next_word(&rest, &word)) {
        if (is_pattern ? bytes_equal(user_skip(word, 1), name)
                       : glob_match(user_skip(word, 1), name, false))
            return true;
    }
    return selector->has_all_channels;
}

/* Return the first channel argument that is refused, or 0. */
static uint32_t
refused_channel(const struct selector *selector, const struct request *request)
{
    const char *name = request->spec->name;
    bool is_pattern = strcmp(name, "psubscribe") == 0;
    uint32_t end = 0, at;

    if (strcmp(name, "publish") == 0 || strcmp(name, "spublish") == 0) end = 2;
    if (is_pattern || strcmp(name, "subscribe") == 0 ||
        strcmp(name, "ssubscribe") == 0)
        end = request->arg_count;
    for (at = 1; at < end; at++)
        if (!allows_channel(selector, request->args[at], is_pattern)) return at;
    return 0;
}

bool
check_subscription(const struct user *user, struct bytes name, bool is_pattern)
{
    uint32_t i;

    for (i = 0; i < user->selector_count; i++)
        if (allows_channel(&user->selectors[i], name, is_pattern)) return true;
    return false;
}

/* ---- databases ---- */

static bool
allows_database(const struct selector *selector, int64_t db)
{
    /* The command itself refuses a number that is out of range. */
    return db < 0 || db >= STORE_DBS ||
           (selector->databases[db / 64] >> db % 64 & 1);
}

static bool
uses_selected_database(const struct request *request)
{
    const struct cmd_spec *spec = request->spec;

    return request->key_count > 0 || (spec->flags & CMD_NESTS) ||
           spec->is_search || cmd_is_over_all_keys(spec) ||
           category_includes("keyspace", spec) ||
           strstr(spec->name, "keysinslot") != NULL;
}

static bool
names_database(const struct request *request, uint32_t at)
{
    const struct cmd_spec *spec = request->spec;

    if (spec->route == CMD_ROUTE_SELECT) return at == 1;
    if (at == 2 && strcmp(spec->name, "kula.database") == 0) return true;
    if (!(spec->flags & CMD_OTHER_DB)) return false;
    return strcmp(spec->name, "move") == 0
               ? at == 2
               : at > 3 && bytes_is_nocase(request->args[at - 1], "db");
}

static bool
changes_database_settings(const struct request *request)
{
    const struct bytes *args = request->args;
    uint32_t step;

    if (strcmp(request->spec->name, "config|set") != 0 &&
        strcmp(request->spec->name, "kula.config") != 0)
        return false;
    step = bytes_is_nocase(args[1], "set") ? 2 : 1;
    for (uint32_t at = 2; at < request->arg_count; at += step) {
        if (bytes_is_nocase(args[at], "maxmemory-policy") ||
            bytes_is_nocase(args[at], "pinned-databases"))
            return true;
    }
    return false;
}

/* A prefix's rule applies in every database, and overrides the database's. */
static bool
changes_all_databases(const struct request *request)
{
    return request->spec->route == CMD_ROUTE_FLUSH_ALL ||
           changes_database_settings(request) ||
           (strcmp(request->spec->name, "kula.prefix") == 0 &&
            (bytes_is_nocase(request->args[1], "set") ||
             bytes_is_nocase(request->args[1], "del")));
}

/* If a database is refused, *at is the argument that names it, or else 0. */
static bool
allows_databases(const struct selector *selector, const struct request *request,
                 uint32_t *at)
{
    int64_t db;

    for (*at = 1; *at < request->arg_count; ++*at) {
        if (names_database(request, *at) &&
            number_parse_int(request->args[*at], &db) &&
            !allows_database(selector, db))
            return false;
    }
    *at = 0;
    return !changes_all_databases(request) &&
           (!uses_selected_database(request) ||
            allows_database(selector, request->db));
}

/* ---- commands ---- */

static struct verdict
ask_selector(const struct selector *selector, const struct request *request)
{
    uint32_t i, at;

    if (!allows_command(selector, request))
        return (struct verdict){.result = CHECK_COMMAND};
    if (selector->limits_databases && !allows_databases(selector, request, &at))
        return (struct verdict){.result = CHECK_DATABASE, .at = at};
    for (i = 0; i < request->key_count && !selector->has_all_keys; i++) {
        if (!allows_key(selector, request, request->keys[i]))
            return (struct verdict){.result = CHECK_KEY,
                                    .at = request->keys[i]};
    }
    at = request->spec->flags & CMD_PUBSUB ? refused_channel(selector, request)
                                           : 0;
    if (at != 0) return (struct verdict){.result = CHECK_CHANNEL, .at = at};
    return (struct verdict){.result = CHECK_ALLOWED};
}

static struct verdict
ask_selectors(const struct user *user, const struct request *request)
{
    struct verdict worst = {.result = CHECK_COMMAND};
    bool is_allowed = false;
    uint32_t i;

    for (i = 0; i < user->selector_count; i++) {
        struct verdict verdict = ask_selector(&user->selectors[i], request);

        if (verdict.result == CHECK_ALLOWED) {
            if (!(request->spec->flags & CMD_CLAIMS)) return verdict;
            verdict.reads_all_keys = reads_all_keys(&user->selectors[i]);
            if (verdict.reads_all_keys) return verdict;
            is_allowed = true;
        } else if (verdict.result > worst.result ||
                   (verdict.result == worst.result && verdict.at > worst.at)) {
            worst = verdict;
        }
    }
    if (is_allowed) worst = (struct verdict){.result = CHECK_ALLOWED};
    return worst;
}

struct verdict
check_command(const struct user *user, uint32_t db, const struct cmd_spec *spec,
              const struct bytes *args, uint32_t arg_count)
{
    uint32_t few[ARGS_FEW];
    uint32_t *keys =
        arg_count <= ARGS_FEW ? few : mem_try(arg_count * sizeof(*keys));
    struct request request = {spec, args, arg_count, keys, 0, db};
    struct verdict verdict;

    if (keys == NULL) return (struct verdict){.result = CHECK_COMMAND};
    request.key_count = find_keys(&request, keys);
    verdict = ask_selectors(user, &request);
    if (keys != few) mem_free(keys);
    return verdict;
}

bool
check_whole_read(const struct user *user, const struct bytes *args,
                 uint32_t arg_count)
{
    struct request request = {.spec = cmd_find(args, arg_count),
                              .args = args,
                              .arg_count = arg_count};

    for (uint32_t i = 0; i < user->selector_count; i++) {
        const struct selector *selector = &user->selectors[i];

        if (reads_all_keys(selector) && !selector->limits_databases &&
            (i == 0 || allows_command(selector, &request)))
            return true;
    }
    return false;
}

bool
check_prefixes(const struct user *user, const struct cmd_call *call,
               const struct bytes *prefixes, uint32_t count, int access)
{
    const struct request request = {
        .spec = call->spec, .args = call->args, .arg_count = call->arg_count};

    for (uint32_t i = 0; i < user->selector_count; i++) {
        const struct selector *selector = &user->selectors[i];
        uint32_t at = 0;

        while (at < count && allows_prefix(selector, prefixes[at], access))
            at++;
        if (at == count &&
            ask_selector(selector, &request).result == CHECK_ALLOWED)
            return true;
    }
    return false;
}

struct bytes
check_object(struct verdict verdict, const struct cmd_spec *spec,
             const struct bytes *args)
{
    return verdict.at == 0 ? bytes_str(spec->name) : args[verdict.at];
}
