/*
 * FCALL and FUNCTION. Libraries are records of the ring's catalog. A command
 * checks a change against this node's copy, and replies once the reachable
 * nodes have saved it.
 */
#include "redis/script/handlers.h"

#include "base/glob.h"
#include "redis/command/data.h"
#include "redis/command/server/admin.h"
#include "redis/command/server/cluster/cluster.h"
#include "redis/script/busy.h"
#include "redis/script/run.h"
#include "redis/script/scripts.h"
#include "storage/rdb/format.h"
#include "storage/rdb/output.h"
#include "storage/rdb/reader.h"

static const struct function_index *
index_of(const struct cmd_call *call)
{
    return &state_of(call->env)->functions;
}

static struct catalog *
catalog_of(const struct cmd_call *call)
{
    return call->env->shared->scripts->catalog;
}

/* Another node may have a library that has not reached this one yet. Return
 * false if the command was abandoned. */
static bool
catch_up(struct cmd_call *call)
{
    char digest[sizeof(uint64_t)] = {0};
    const struct peer_query query = {
        .topic = TOPIC_CATALOG_COMPARE,
        .question = bytes_of(digest, sizeof(digest)),
    };

    bytes_put_little(digest, catalog_digest(catalog_of(call)), sizeof(digest));
    return call->env->shared->host->await_peers(call, &query);
}

void
fcall_call(struct cmd_call *call)
{
    const struct function *function =
        functions_find(index_of(call), call->args[1]);
    struct run run = {.call = call, .is_function = true};
    struct catalog_record *library;

    if (UNLIKELY(function == NULL)) {
        if (!catch_up(call)) return;
        function = functions_find(index_of(call), call->args[1]);
    }
    if (function == NULL) {
        reply_error(call->reply, "ERR Function not found");
        return;
    }
    if (!run_parse_key_count(call, "ERR Bad number of keys provided",
                             &run.key_count))
        return;
    /* The index may be rebuilt while the function runs. */
    library = catalog_retain(function->library);
    run.name = function->name;
    run.flags = function->flags & ~(uint32_t)SCRIPT_NO_SHEBANG;
    if (run_begin(&run)) {
        run_function(&run, library);
        run_end(&run);
    }
    catalog_release(library);
}

/* ---- changes ---- */

static struct peer_query
merge_query(struct bytes change)
{
    return (struct peer_query){.topic = TOPIC_CATALOG_MERGE,
                               .question = change,
                               .includes_self = true};
}

/* The handler has written its reply. */
static void
publish(struct cmd_call *call, const struct buf *change)
{
    const struct peer_query query = merge_query(buf_bytes(change));

    call->env->shared->host->ask_peers(call, &query);
}

static bool
merge_unless_confirmed(struct bytes change, uint64_t sum,
                       struct peer_query *next)
{
    if (sum == 0) *next = merge_query(change);
    return sum == 0;
}

/* Programs load their libraries at every start, and a change costs each node
 * two syncs. */
static void
publish_unless_repeated(struct cmd_call *call, const struct buf *change)
{
    call->env->shared->host->ask_peers(
        call, &(struct peer_query){.topic = TOPIC_CATALOG_REPEAT,
                                   .question = buf_bytes(change),
                                   .includes_self = true,
                                   .needs_all = true,
                                   .follow_up = merge_unless_confirmed,
                                   .context = buf_bytes(change)});
}

static void
delete_and_publish(struct cmd_call *call, struct bytes name)
{
    struct buf change = {0};

    catalog_delete(catalog_of(call), &change, CATALOG_FUNCTIONS, name,
                   call->wall_ms);
    reply_ok(call->reply);
    publish(call, &change);
    buf_deinit(&change);
}

/* A cluster client repeats it at every node, and only the first finds it. */
void
fcall_delete(struct cmd_call *call)
{
    if (functions_find_library(index_of(call), call->args[2]) == NULL &&
        (!cluster_is_client(call) || call->args[2].size == 0)) {
        reply_error(call->reply, "ERR Library not found");
    } else {
        delete_and_publish(call, call->args[2]);
    }
}

void
fcall_flush(struct cmd_call *call)
{
    delete_and_publish(call, BYTES_LIT(""));
}

enum policy { APPEND, REPLACE, FLUSH };

/* Libraries on their way into the catalog. */
struct loading {
    struct cmd_call *call;
    enum policy policy;
    bool is_single; /* the change will have no other record */
    bool is_repeat; /* and this node has that library already */
    struct buf change;
    struct buf name, value; /* of the last one */
};

static void
loading_deinit(struct loading *loading)
{
    buf_deinit(&loading->change);
    buf_deinit(&loading->name);
    buf_deinit(&loading->value);
}

static bool
inspect(struct loading *loading, struct bytes source)
{
    struct run run = {.call = loading->call, .is_function = true};
    size_t source_end;
    bool is_valid;

    loading->value.used = 0;
    wire_put_bytes(&loading->value, source);
    source_end = loading->value.used;
    if (!run_begin(&run)) return false;
    is_valid = run_inspect_library(&run, source, &loading->value);
    run_end(&run);
    if (!is_valid || loading->value.used > source_end) return is_valid;
    reply_error(loading->call->reply, "ERR No functions registered");
    return false;
}

static bool
has_source(const struct catalog_record *library, struct bytes source)
{
    struct wire_reader reader;

    return library != NULL &&
           bytes_equal(functions_open(library->value, &reader), source);
}

/* Add a library to the change. On failure, reply and return false. */
static bool
add_library(struct loading *loading, struct bytes source)
{
    struct cmd_call *call = loading->call;
    const struct catalog_record *old;
    struct bytes name;

    loading->name.used = 0;
    if (!shebang_of_library(source, &loading->name, call->reply)) return false;
    name = buf_bytes(&loading->name);
    old = functions_find_library(index_of(call), name);
    /* A cluster client loads the same library at every node. */
    if (loading->policy == APPEND && old != NULL &&
        !(cluster_is_client(call) && has_source(old, source))) {
        reply_errorf(call->reply,
                     cmd_arg_is(call, 1, "load")
                         ? "ERR Library '%.*s' already exists"
                         : "ERR Library %.*s already exists",
                     (int)name.size, name.data);
        return false;
    }
    if (loading->is_single && has_source(old, source)) {
        catalog_put_again(catalog_of(call), &loading->change, old,
                          call->wall_ms);
        loading->is_repeat = true;
        return true;
    }
    if (!inspect(loading, source)) return false;
    catalog_put(catalog_of(call), &loading->change, CATALOG_FUNCTIONS, name,
                buf_bytes(&loading->value), call->wall_ms);
    return true;
}

/* Return a function of `added` whose name another function has, or an empty
 * name. */
static struct bytes
find_clash(const struct function_index *added,
           const struct function_index *present)
{
    size_t i;

    for (i = 0; i < added->library_count; i++) {
        struct wire_reader reader;
        struct function function;

        (void)functions_open(added->libraries[i]->value, &reader);
        while (functions_next(&reader, &function)) {
            const struct function *own = functions_find(added, function.name);
            const struct function *other =
                functions_find(present, function.name);

            if (own->name.data != function.name.data ||
                (other != NULL &&
                 functions_find_library(added, other->library->name) == NULL))
                return function.name;
        }
    }
    return bytes_of(NULL, 0);
}

/* Check the change as a whole. On failure, reply and return false. */
static bool
check_change(const struct loading *loading)
{
    static const struct function_index none;
    struct cmd_call *call = loading->call;
    struct function_index added = {0};
    struct catalog *trial;
    struct bytes clash;

    if (!catalog_has_room(catalog_of(call), buf_bytes(&loading->change))) {
        reply_error(call->reply,
                    "ERR the limit of 16 MiB or 8192 libraries is reached");
        return false;
    }
    trial = catalog_new();
    (void)catalog_merge(trial, buf_bytes(&loading->change));
    functions_build(&added, trial);
    clash =
        find_clash(&added, loading->policy == FLUSH ? &none : index_of(call));
    if (clash.size > 0)
        reply_errorf(call->reply, "ERR Function %.*s already exists",
                     (int)clash.size, clash.data);
    functions_deinit(&added);
    catalog_free(trial);
    return clash.size == 0;
}

void
fcall_load(struct cmd_call *call)
{
    struct loading loading = {
        .call = call, .policy = APPEND, .is_single = true};
    uint32_t last = call->arg_count - 1, i;

    for (i = 2; i < last; i++) {
        if (!cmd_arg_is(call, i, "replace")) {
            reply_errorf(call->reply, "ERR Unknown option given: %s",
                         admin_quote(call->args[i]).text);
            return;
        }
        loading.policy = REPLACE;
    }
    if (add_library(&loading, call->args[last]) && check_change(&loading)) {
        reply_bulk(call->reply, buf_bytes(&loading.name));
        if (loading.is_repeat) {
            publish_unless_repeated(call, &loading.change);
        } else {
            publish(call, &loading.change);
        }
    }
    loading_deinit(&loading);
}

bool
fcall_preload(struct cmd_env *env, struct bytes source, struct reply *error)
{
    struct client client = {0};
    struct cmd_call call = {.env = env,
                            .client = &client,
                            .spec = cmd_find_name(BYTES_LIT("function|load")),
                            .reply = error,
                            .wall_ms = env->wall_ms};
    struct loading loading = {.call = &call, .policy = REPLACE};
    bool is_loaded =
        add_library(&loading, source) && check_change(&loading) &&
        catalog_merge(catalog_of(&call), buf_bytes(&loading.change));

    loading_deinit(&loading);
    return is_loaded;
}

/* The payload is Redis's: each library's opcode and source. */
static bool
add_dumped(struct loading *loading, struct rdb_input *input)
{
    struct buf room = {0};
    bool is_valid = true;

    /* check_change() refuses what is too large. */
    while (is_valid && loading->change.used <= CATALOG_BYTES_MAX &&
           !rdb_input_is_at_end(input)) {
        uint64_t opcode = rdb_input_little(input, 1);
        struct bytes source = rdb_input_string(input, &room);

        is_valid = rdb_input_require(input,
                                     opcode == RDB_OPCODE_LIBRARY &&
                                         source.size <= SOURCE_BYTES_MAX,
                                     "library") &&
                   add_library(loading, source);
    }
    buf_deinit(&room);
    if (!rdb_input_is_ok(input))
        reply_error(loading->call->reply,
                    "ERR the payload is not a list of function libraries");
    return is_valid;
}

void
fcall_restore(struct cmd_call *call)
{
    struct loading loading = {.call = call, .policy = APPEND};
    struct rdb_input input;

    if (call->arg_count > 4) {
        admin_usage_error(call);
        return;
    }
    if (call->arg_count == 4 && !cmd_arg_is(call, 3, "append")) {
        loading.policy = cmd_arg_is(call, 3, "flush") ? FLUSH : REPLACE;
        if (loading.policy == REPLACE && !cmd_arg_is(call, 3, "replace")) {
            reply_error(call->reply,
                        "ERR Wrong restore policy given, value should be "
                        "either FLUSH, APPEND or REPLACE.");
            return;
        }
    }
    if (!rdb_open_payload(&input, call->args[2])) {
        reply_error(call->reply,
                    "ERR DUMP payload version or checksum are wrong");
        return;
    }
    if (loading.policy == FLUSH)
        catalog_delete(catalog_of(call), &loading.change, CATALOG_FUNCTIONS,
                       BYTES_LIT(""), call->wall_ms);
    if (add_dumped(&loading, &input) && check_change(&loading)) {
        reply_ok(call->reply);
        publish(call, &loading.change);
    }
    loading_deinit(&loading);
}

/* ---- reports ---- */

void
fcall_dump(struct cmd_call *call)
{
    const struct function_index *index = index_of(call);
    struct rdb_output payload = {0};
    struct wire_reader reader;
    size_t i;

    for (i = 0; i < index->library_count; i++) {
        rdb_output_little(&payload, RDB_OPCODE_LIBRARY, 1);
        rdb_output_string(&payload,
                          functions_open(index->libraries[i]->value, &reader));
    }
    rdb_output_footer(&payload, RDB_VERSION_REDIS_7_0);
    if (payload.has_failed) {
        data_no_memory(call);
    } else {
        reply_bulk(call->reply, buf_bytes(&payload.buf));
    }
    buf_deinit(&payload.buf);
}

static void
put_function(struct reply *reply, const struct function *function)
{
    uint32_t flags = function->flags & (SCRIPT_NO_SHEBANG - 1), i;

    reply_map(reply, 3);
    reply_bulk_str(reply, "name");
    reply_bulk(reply, function->name);
    reply_bulk_str(reply, "description");
    if (function->has_description) {
        reply_bulk(reply, function->description);
    } else {
        reply_null(reply);
    }
    reply_bulk_str(reply, "flags");
    reply_set(reply, __builtin_popcount(flags));
    for (i = 0; i < SCRIPT_FLAG_COUNT; i++)
        if (flags >> i & 1) reply_status(reply, shebang_flag_names[i]);
}

static void
put_library(struct reply *reply, const struct catalog_record *library,
            bool with_code)
{
    struct wire_reader reader;
    struct bytes source = functions_open(library->value, &reader);
    struct function function;
    int64_t count = 0;
    size_t place;

    reply_map(reply, 3 + with_code);
    reply_bulk_str(reply, "library_name");
    reply_bulk(reply, library->name);
    reply_field(reply, "engine", "LUA");
    reply_bulk_str(reply, "functions");
    place = reply_defer(reply);
    for (; functions_next(&reader, &function); count++)
        put_function(reply, &function);
    reply_set_array(reply, place, count);
    if (!with_code) return;
    reply_bulk_str(reply, "library_code");
    reply_bulk(reply, source);
}

void
fcall_list(struct cmd_call *call)
{
    const struct function_index *index = index_of(call);
    struct bytes pattern = BYTES_LIT("*");
    bool with_code = false, has_pattern = false;
    int64_t count = 0;
    size_t place, k;
    uint32_t i;

    for (i = 2; i < call->arg_count; i++) {
        if (!with_code && cmd_arg_is(call, i, "withcode")) {
            with_code = true;
        } else if (has_pattern || !cmd_arg_is(call, i, "libraryname")) {
            reply_errorf(call->reply, "ERR Unknown argument %s",
                         admin_quote(call->args[i]).text);
            return;
        } else if (++i == call->arg_count) {
            reply_error(call->reply, "ERR library name argument was not given");
            return;
        } else {
            pattern = call->args[i];
            has_pattern = true;
        }
    }
    place = reply_defer(call->reply);
    for (k = 0; k < index->library_count; k++) {
        const struct catalog_record *library = index->libraries[k];

        if (!glob_match(pattern, library->name, true)) continue;
        put_library(call->reply, library, with_code);
        count++;
    }
    reply_set_array(call->reply, place, count);
}

void
fcall_stats(struct cmd_call *call)
{
    const struct function_index *index = index_of(call);
    struct reply *reply = call->reply;

    reply_map(reply, 2);
    reply_bulk_str(reply, "running_script");
    busy_describe_function(call->env->shared->scripts, reply);
    reply_bulk_str(reply, "engines");
    reply_map(reply, 1);
    reply_bulk_str(reply, "LUA");
    reply_map(reply, 2);
    admin_pair_int(reply, "libraries_count", (int64_t)index->library_count);
    admin_pair_int(reply, "functions_count", (int64_t)index->function_count);
}
