#include "ctl/source.h"

#include "base/hash.h"
#include "base/memory.h"
#include "ctl/meter.h"
#include "ctl/wait.h"

#include <stdlib.h>

enum { COMMANDS_MAX = 1024, NAME_BYTES = 32 };

/* Where a command has its keys, as COMMAND INFO says. */
struct key_positions {
    char name[NAME_BYTES];
    int64_t first, last, step; /* first is 0 if the source has to be asked */
};

static redisReply *
ask_info(struct source *source, const char *section)
{
    return pipeline_call(&source->pipeline, PIPELINE_ANY_DB,
                         PIPELINE_WORDS(BYTES_LIT("INFO"), bytes_str(section)));
}

/* ---- restarts ---- */

/* A Kula node keeps its run_id across restarts. */
static uint64_t
process_of(const redisReply *info)
{
    return hash_mix(hash_plain(value_info(info, "run_id")),
                    hash_plain(value_info(info, "process_id")));
}

/* Add the process to `found`. Return true if it ran when the source was pinned.
 * In containers only the uptime can tell, because process IDs repeat. */
static bool
note_process(const struct source *source, const redisReply *info,
             struct buf *found)
{
    const uint64_t *known = (void *)source->processes.data;
    size_t count = source->processes.used / sizeof(*known), i;
    uint64_t process = process_of(info);

    if (info == NULL) return false;
    buf_must_add(found, &process, sizeof(process));
    if (source->is_kula && value_info_int(info, "uptime_in_seconds") + 2 <
                               (wait_now_ms() - source->pinned_ms) / 1000)
        return false;
    for (i = 0; i < count; i++) {
        if (known[i] == process) return true;
    }
    return false;
}

/* Pin the processes that run now. Return true if one was pinned before. */
static bool
pin_processes(struct source *source, const redisReply *info)
{
    struct gather *members = &source->pipeline.members;
    struct buf found = {0};
    bool has_survivor = note_process(source, info, &found);
    uint32_t i;

    for (i = 0; i < members->count; i++) {
        gather_ask(&members->nodes[i], &source->ctl, 2,
                   (const char *[]){"INFO", "server"});
        if (note_process(source, members->nodes[i].answer, &found))
            has_survivor = true;
    }
    buf_deinit(&source->processes);
    source->processes = found;
    source->pinned_ms = wait_now_ms();
    return has_survivor;
}

static bool
continues_history(const struct source *source, const redisReply *info)
{
    struct bytes previous = value_info(info, "master_replid2");

    if (hash_plain(value_info(info, "master_replid")) == source->history ||
        hash_plain(previous) == source->history)
        return true;
    /* A primary takes a new ID, and clears the previous one, whenever it
     * creates or frees its backlog. */
    return !source->is_replica &&
           bytes_is_nocase(value_info(info, "role"), "master") &&
           strspn(previous.data, "0") == previous.size;
}

/* A ring replicates from no other server, and each node has its own ID. */
static bool
pin_history(struct source *source, bool must_continue)
{
    redisReply *info;
    bool is_ok;

    if (source->is_kula) return true;
    info = pipeline_try(
        &source->pipeline, PIPELINE_ANY_DB,
        PIPELINE_WORDS(BYTES_LIT("INFO"), BYTES_LIT("replication")));
    if (info == NULL) return false;
    is_ok = !must_continue || continues_history(source, info);
    source->history = hash_plain(value_info(info, "master_replid"));
    source->is_replica = value_info(info, "master_link_status").size > 0;
    source->is_link_down =
        bytes_is_nocase(value_info(info, "master_link_status"), "down");
    freeReplyObject(info);
    return is_ok ||
           failure_set(source->pipeline.failure, CTL_REFUSED,
                       "the %s's primary has restarted or been replaced; "
                       "the copy was left as it is",
                       source->pipeline.name);
}

bool
source_check_history(struct source *source)
{
    return pin_history(source, true);
}

bool
source_pin(struct source *source)
{
    redisReply *info = ask_info(source, "server");

    if (info == NULL) return false;
    (void)pin_processes(source, info);
    freeReplyObject(info);
    return pin_history(source, false);
}

/* ---- connections ---- */

/* Without READONLY, a replica in a cluster redirects every read. */
static bool
prepare_connection(void *context)
{
    struct source *source = context;
    struct peer *peer = &source->pipeline.peer;
    redisReply *info;
    bool is_same;

    if (source->is_cluster)
        freeReplyObject(peer_call(peer, 1, (const char *[]){"READONLY"}));
    if (source->processes.used == 0) return true;
    info = peer_call(peer, 2, (const char *[]){"INFO", "server"});
    if (info == NULL) {
        peer_close(peer);
        return false;
    }
    is_same = pin_processes(source, info);
    freeReplyObject(info);
    return is_same || failure_set(source->pipeline.failure, CTL_REFUSED,
                                  "the %s has restarted or failed over; "
                                  "the copy was left as it is",
                                  source->pipeline.name);
}

static int64_t
version_of(const redisReply *info, const char *field)
{
    enum { PART_MAX = 99 };
    char *end;
    uint64_t major = strtoull(value_info(info, field).data, &end, 10);
    uint64_t minor = *end == '.' ? strtoull(end + 1, NULL, 10) : 0;

    return (int64_t)(100 * min_u64(major, PART_MAX) + min_u64(minor, PART_MAX));
}

static bool
connect_as(struct source *source, const char *name, struct failure *failure)
{
    redisReply *info;

    if (!pipeline_open(&source->pipeline, &source->ctl, name, failure))
        return false;
    info = ask_info(source, "default");
    if (info == NULL) return false;
    source->is_valkey = value_info(info, "valkey_version").size > 0;
    source->version = version_of(info, source->is_valkey ? "valkey_version"
                                                         : "redis_version");
    source->has_exact_expiry = source->version >= 700;
    source->is_cluster = value_info_int(info, "cluster_enabled") != 0;
    source->is_kula =
        !source->is_cluster && value_info(info, "kula_version").size > 0;
    freeReplyObject(info);
    if (source->is_kula) /* optional: the user may lack the permission */
        (void)gather_run(&source->pipeline.members, &source->ctl, 0, NULL);
    source->pipeline.on_connect = prepare_connection;
    source->pipeline.context = source;
    return prepare_connection(source);
}

static bool
read_url(struct source *source, const struct ctl *ctl, const char *url,
         struct failure *failure)
{
    *source = (struct source){0};
    if (!options_of_source(&source->ctl, ctl, url))
        return failure_set(
            failure, CTL_USAGE,
            "the URL must be redis[s]://[[USER:]PASSWORD@]HOST[:PORT], or "
            "the same with valkey[s]://");
    if (source->ctl.db != 0)
        meter_note("the database in the URL is ignored: this verb covers all "
                   "databases");
    source->ctl.db = 0;
    return true;
}

bool
source_open(struct source *source, const struct ctl *ctl, const char *url,
            struct failure *failure)
{
    return read_url(source, ctl, url, failure) &&
           connect_as(source, "source", failure);
}

bool
source_open_target(struct source *source, const struct ctl *ctl,
                   const char *url, struct failure *failure)
{
    return read_url(source, ctl, url, failure) &&
           connect_as(source, "target", failure);
}

bool
source_open_ring(struct source *source, const struct ctl *ctl,
                 struct failure *failure)
{
    *source = (struct source){.ctl = *ctl};
    return connect_as(source, "ring", failure) &&
           (source->is_kula ||
            failure_set(
                failure, CTL_REFUSED,
                "-h and -p must name the ordinary port of a Kula node"));
}

void
source_close(struct source *source)
{
    pipeline_close(&source->pipeline);
    if (source->ctl.is_source) options_deinit(&source->ctl);
    buf_deinit(&source->commands);
    buf_deinit(&source->processes);
}

bool
source_offset(struct source *source, int64_t *offset)
{
    redisReply *info = ask_info(source, "replication");

    if (info == NULL) return false;
    *offset = value_info_int(info, "master_repl_offset");
    freeReplyObject(info);
    return true;
}

bool
source_is_link_down(struct source *source, bool *is_down)
{
    if (!pin_history(source, false)) return false;
    *is_down = source->is_link_down;
    return true;
}

bool
source_is_saving(struct source *source, bool *is_saving)
{
    redisReply *info = ask_info(source, "persistence");

    if (info == NULL) return false;
    *is_saving = value_info_int(info, "rdb_bgsave_in_progress") != 0 ||
                 value_info_int(info, "aof_rewrite_in_progress") != 0;
    freeReplyObject(info);
    return true;
}

/* ---- the keys of a command ---- */

static bool
ask_positions(struct source *source, struct bytes name,
              struct key_positions *out)
{
    redisReply *reply = pipeline_call(
        &source->pipeline, PIPELINE_ANY_DB,
        PIPELINE_WORDS(BYTES_LIT("COMMAND"), BYTES_LIT("INFO"), name));
    const redisReply *info = value_at(reply, 0), *flags = value_at(info, 2);
    size_t i;

    if (reply == NULL) return false;
    out->first = value_number(value_at(info, 3));
    out->last = value_number(value_at(info, 4));
    out->step = value_number(value_at(info, 5));
    for (i = 0; i < value_count(flags); i++) {
        if (bytes_is_nocase(value_bytes(value_at(flags, i)), "movablekeys"))
            out->first = 0;
    }
    if (out->first < 0 || out->step <= 0) out->first = 0;
    freeReplyObject(reply);
    return true;
}

static bool
find_positions(struct source *source, struct bytes name,
               struct key_positions *out)
{
    const struct key_positions *known = (void *)source->commands.data;
    size_t count = source->commands.used / sizeof(*known), i;

    /* It follows every XREADGROUP, and only its subcommands have positions. */
    *out = (struct key_positions){.first = 2, .last = 2, .step = 1};
    if (bytes_is_nocase(name, "xgroup")) return true;
    for (i = 0; i < count; i++) {
        if (!bytes_equal(name, bytes_str(known[i].name))) continue;
        *out = known[i];
        return true;
    }
    if (!ask_positions(source, name, out)) return false;
    if (count < COMMANDS_MAX && name.size > 0 && name.size < NAME_BYTES) {
        memcpy(out->name, name.data, name.size);
        buf_must_add(&source->commands, out, sizeof(*out));
    }
    return true;
}

/* An error reply means that the command has no keys. */
static bool
ask_keys(struct source *source, uint64_t db, const struct bytes *args,
         uint32_t count, struct key_list *keys)
{
    struct bytes *words = mem_must_array(NULL, count + 2, sizeof(*words));
    redisReply *reply;
    size_t i;

    words[0] = BYTES_LIT("COMMAND");
    words[1] = BYTES_LIT("GETKEYS");
    memcpy(words + 2, args, count * sizeof(*args));
    reply = pipeline_try(&source->pipeline, PIPELINE_ANY_DB, words, count + 2);
    mem_free(words);
    if (reply == NULL) return false;
    for (i = 0; i < value_count(reply); i++)
        key_list_add(keys,
                     (struct key_name){db, value_bytes(value_at(reply, i))});
    freeReplyObject(reply);
    return true;
}

bool
source_find_keys(struct source *source, uint64_t db, const struct bytes *args,
                 uint32_t count, struct key_list *keys)
{
    struct key_positions positions;
    int64_t at;

    if (!find_positions(source, args[0], &positions)) return false;
    if (positions.first == 0) return ask_keys(source, db, args, count, keys);
    if (positions.last < 0) positions.last += count;
    for (at = positions.first; at <= positions.last && at < count;
         at += positions.step)
        key_list_add(keys, (struct key_name){db, args[at]});
    return true;
}
