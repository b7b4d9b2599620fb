#include "ctl/migrate/source.h"

#include "base/hash.h"
#include "base/memory.h"
#include "ctl/migrate/meter.h"
#include "ctl/migrate/sentinels.h"
#include "ctl/wait.h"

#include <stdio.h>
#include <stdlib.h>

enum {
    COMMANDS_MAX = 1024,
    NAME_BYTES = 32,
    RING_CHECK_MS = 250,
    SENTINEL_PORT_USUAL = 26379,
};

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

static bool
has_process(const struct buf *processes, uint64_t process)
{
    const uint64_t *known = (void *)processes->data;

    for (size_t i = 0; i < processes->used / sizeof(*known); i++) {
        if (known[i] == process) return true;
    }
    return false;
}

static bool
was_pinned(const struct source *source, const redisReply *info)
{
    if (info == NULL) return false;
    /* In containers only the uptime can tell, because process IDs repeat. */
    if (source->is_kula && value_info_int(info, "uptime_in_seconds") + 2 <
                               (wait_now_ms() - source->pinned_ms) / 1000)
        return false;
    return has_process(&source->processes, process_of(info));
}

/* Return true if the process was pinned, and is not in `found` yet. A new one
 * is added only if it has the data. */
static bool
note_process(const struct source *source, const redisReply *info, bool has_data,
             struct buf *found)
{
    bool is_known = was_pinned(source, info);

    if (info == NULL || has_process(found, process_of(info))) return false;
    if (is_known || has_data)
        buf_must_add(found, &(uint64_t){process_of(info)}, sizeof(uint64_t));
    return is_known;
}

static bool
is_in_sync(const redisReply *row)
{
    return (value_is(row, "phase", "normal") ||
            value_is(row, "phase", "probation")) &&
           value_int(row, "owns") > 0 && value_int(row, "unsettled") == 0;
}

/* Pin the processes that run now, if `is_first` or one of them was pinned
 * before. Otherwise return false. `info` is the contacted one's. */
static bool
pin_processes(struct source *source, const redisReply *info, bool is_first)
{
    struct gather *members = &source->pipeline.members;
    struct buf found = {0};
    uint32_t survivors = note_process(source, info, is_first, &found);

    for (uint32_t i = 0; i < members->count; i++) {
        struct gathered *node = &members->nodes[i];

        if (survivors > 0 && !value_bool(node->row, "reachable")) continue;
        gather_ask(node, &source->ctl, 2, (const char *[]){"INFO", "server"});
        survivors += note_process(source, node->answer,
                                  is_first || is_in_sync(node->row), &found);
    }
    if (survivors == 0 && !is_first) {
        buf_deinit(&found);
        return false;
    }
    source->losses += source->processes.used / sizeof(uint64_t) - survivors;
    buf_deinit(&source->processes);
    source->processes = found;
    source->pinned_ms = wait_now_ms();
    return true;
}

static bool
fail_on_restart(struct source *source)
{
    return failure_set(source->pipeline.failure, CTL_REFUSED,
                       "the %s has restarted or failed over; "
                       "the copy was left as it is",
                       source->pipeline.name);
}

/* ---- the members of a ring ---- */

/* Return what the last KULA.STATUS said about a node, or NULL. */
static const redisReply *
earlier_row(const struct source *source, const redisReply *row)
{
    const struct gathered *node =
        gather_by_number(&source->pipeline.members, value_int(row, "number"));

    return node != NULL && value_is(node->row, "id", value_text(row, "id"))
               ? node->row
               : NULL;
}

/* A member's address can pass to a node that is not in the ring, or not yet. */
static bool
is_stranger(const struct source *source, const redisReply *status)
{
    const redisReply *rows = value_find(status, "nodes");

    for (size_t i = 0; i < value_count(rows); i++) {
        if (earlier_row(source, value_at(rows, i)) != NULL) return false;
    }
    return rows != NULL;
}

/* Gossip can take seconds to tell that a node has caught up, and the next one
 * may restart meanwhile. So correct `status` by asking the node itself. */
static void
refresh_rows(struct source *source, redisReply *status)
{
    struct gather *members = &source->pipeline.members;

    for (uint32_t i = 0; i < members->count; i++) {
        struct gathered *node = &members->nodes[i];
        const redisReply *heard = value_node(status, node->number), *own;

        if (!value_bool(heard, "reachable") ||
            value_int(heard, "unsettled") == 0)
            continue;
        gather_ask(node, &source->ctl, 1, (const char *[]){"KULA.STATUS"});
        own = value_node(node->answer, node->number);
        if (!value_bool(own, "self") || !is_in_sync(own) ||
            !value_is(own, "id", value_text(heard, "id")))
            continue;
        for (size_t j = 0; j < heard->elements; j++) {
            if (heard->element[j] == value_find(heard, "unsettled"))
                heard->element[j]->integer = 0;
        }
    }
}

/* Return true if a member has come, gone, restarted or caught up. */
static bool
note_state(struct source *source, const redisReply *status,
           const redisReply *info)
{
    const redisReply *rows = value_find(status, "nodes");
    uint64_t before = source->state;
    bool has_restarted = false;

    source->state =
        hash_mix(hash_plain(value_info(info, "pubsub_feeds_lost")),
                 hash_plain(value_info(info, "pubsub_feeds_interrupted")));
    for (size_t i = 0; i < value_count(rows); i++) {
        const redisReply *row = value_at(rows, i);

        if (!value_bool(row, "reachable")) continue;
        source->state += hash_mix(hash_plain(bytes_str(value_text(row, "id"))),
                                  1 + (uint64_t)is_in_sync(row));
        has_restarted |= value_int(row, "age_s") <
                         value_int(earlier_row(source, row), "age_s");
    }
    return before != 0 && (has_restarted || source->state != before);
}

static uint32_t
count_owners_behind(const struct gather *members)
{
    uint32_t count = 0;

    for (uint32_t i = 0; i < members->count; i++) {
        const redisReply *row = members->nodes[i].row;

        if (value_int(row, "owns") > 0 &&
            !(value_bool(row, "reachable") && is_in_sync(row)))
            count++;
    }
    return count;
}

/* KULA.STATUS is optional: the user may lack the permission. */
static void
watch_ring(struct source *source)
{
    struct pipeline *pipeline = &source->pipeline;
    redisReply *info =
        pipeline_try(pipeline, PIPELINE_ANY_DB,
                     PIPELINE_WORDS(BYTES_LIT("INFO"), BYTES_LIT("server"),
                                    BYTES_LIT("stats")));
    redisReply *status =
        pipeline->members.count == 0
            ? NULL
            : pipeline_try(pipeline, PIPELINE_ANY_DB,
                           PIPELINE_WORDS(BYTES_LIT("KULA.STATUS")));
    bool has_changed;
    uint64_t copies = (uint64_t)value_int(status, "replicas");

    refresh_rows(source, status);
    has_changed = note_state(source, status, info);
    if (value_count(value_find(status, "nodes")) > 0) {
        pipeline_set_members(pipeline, status);
    } else {
        freeReplyObject(status);
    }
    if (has_changed && (!pin_processes(source, info, false) ||
                        (source->has_kept_keys != NULL &&
                         source->losses >= max_u64(copies, 1))))
        source->is_doubted = true;
    /* During a rolling restart, every check may find some owner behind. */
    source->losses =
        min_u64(source->losses, count_owners_behind(&pipeline->members));
    source->upheavals += has_changed;
    source->checked_ms = wait_now_ms();
    freeReplyObject(info);
}

static bool
pin_anew(struct source *source)
{
    redisReply *info = ask_info(source, "server");
    bool is_ok = info != NULL && pin_processes(source, info, true);

    freeReplyObject(info);
    return is_ok;
}

/* Pin before looking at the keys, so that a further restart is noticed. */
static bool
check_ring(struct source *source)
{
    if (source->is_doubted ||
        wait_now_ms() - source->checked_ms >= RING_CHECK_MS)
        watch_ring(source);
    while (source->is_doubted && pin_anew(source)) {
        source->is_doubted = false;
        source->upheavals++;
        if (source->has_kept_keys == NULL ||
            !source->has_kept_keys(source->context))
            return fail_on_restart(source);
    }
    return source->pipeline.failure->code == CTL_OK;
}

/* ---- replication ---- */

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
    return source->is_kula ? check_ring(source) : pin_history(source, true);
}

bool
source_pin(struct source *source)
{
    if (source->is_kula) watch_ring(source);
    return pin_anew(source) && pin_history(source, false);
}

/* ---- Sentinels ---- */

static bool
is_at_master(const struct source *source)
{
    const struct sentinels_address *master = &source->sentinels->master;

    return source->ctl.port == master->port &&
           !strcmp(source->ctl.host, master->host);
}

static void
go_to_master(struct source *source)
{
    const struct sentinels_address *master = &source->sentinels->master;

    memcpy(source->ctl.host, master->host, sizeof(master->host));
    source->ctl.port = master->port;
    meter_note("the Sentinels name %s:%u as the master of %s", master->host,
               master->port, source->sentinels->name);
}

static void
relocate(void *context)
{
    struct source *source = context;

    sentinels_poll(source->sentinels);
    if (is_at_master(source)) return;
    go_to_master(source);
    source->failovers++;
    peer_abandon(&source->pipeline.peer, CTL_NO_CONNECTION,
                 "it has failed over");
}

/* A ring's Sentinels name any of its nodes, and all have the same keys. */
static bool
can_fail_over(const struct source *source)
{
    return source->sentinels != NULL && !source->is_kula;
}

void
source_follow_failovers(struct source *source, bool is_on)
{
    source->pipeline.relocate =
        is_on && can_fail_over(source) ? relocate : NULL;
}

uint64_t
source_count_failovers(struct source *source)
{
    if (source->pipeline.relocate != NULL) relocate(source);
    return source->failovers;
}

const char *
source_doubt_master(struct source *source, bool needs_majority)
{
    const char *doubt;

    if (!can_fail_over(source)) return NULL;
    doubt = sentinels_confirm(source->sentinels, needs_majority);
    return is_at_master(source) ? doubt : "the master has failed over";
}

bool
source_succeeds(struct source *source, const char *id)
{
    redisReply *info = ask_info(source, "replication");
    bool succeeds =
        bytes_equal(value_info(info, "master_replid2"), bytes_str(id));

    freeReplyObject(info);
    return succeeds;
}

bool
source_is_watched(struct source *source)
{
    redisReply *reply =
        pipeline_try(&source->pipeline, PIPELINE_ANY_DB,
                     PIPELINE_WORDS(BYTES_LIT("PUBSUB"), BYTES_LIT("NUMSUB"),
                                    BYTES_LIT("__sentinel__:hello")));
    bool is_watched = value_number(value_at(reply, 1)) > 0;

    freeReplyObject(reply);
    return is_watched;
}

/* ---- connections ---- */

static bool
finds_survivor(struct source *source, const redisReply *info)
{
    struct gather *members = &source->pipeline.members;

    for (uint32_t i = 0; i < members->count && !was_pinned(source, info); i++) {
        gather_ask(&members->nodes[i], &source->ctl, 2,
                   (const char *[]){"INFO", "server"});
        info = members->nodes[i].answer;
    }
    return was_pinned(source, info);
}

/* Without READONLY, a replica in a cluster redirects every read. */
static bool
prepare_connection(void *context)
{
    struct source *source = context;
    struct peer *peer = &source->pipeline.peer;
    redisReply *info, *status = NULL;
    bool is_same, is_outside;

    if (source->is_cluster)
        freeReplyObject(peer_call(peer, 1, (const char *[]){"READONLY"}));
    if (source->processes.used == 0) return true;
    info = peer_call(peer, 2, (const char *[]){"INFO", "server"});
    if (info == NULL) {
        peer_close(peer);
        return false;
    }
    if (source->pipeline.members.count > 0)
        status = peer_call(peer, 1, (const char *[]){"KULA.STATUS"});
    is_outside = is_stranger(source, status);
    is_same = finds_survivor(source, info);
    freeReplyObject(status);
    freeReplyObject(info);
    if (is_same && is_outside) {
        peer->code = CTL_NO_CONNECTION;
        (void)snprintf(peer->error, sizeof(peer->error),
                       "the contacted node is no longer a member");
        peer_close(peer);
    }
    source->is_doubted |= !is_same;
    if (!is_same && source->has_kept_keys == NULL)
        return fail_on_restart(source);
    return peer->context != NULL;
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
    source->is_sentinel = sentinels_match_info(info);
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
        return failure_set(failure, CTL_USAGE,
                           "the URL must be HOST:PORT, "
                           "redis[s]://[[USER:]PASSWORD@]HOST[:PORT], or "
                           "the same with valkey[s]://");
    if (source->ctl.db != 0)
        meter_note("the database in the URL is ignored: this verb covers all "
                   "databases");
    source->ctl.db = 0;
    return true;
}

static bool
connect_to_master(struct source *source, struct failure *failure)
{
    /* The contacted Sentinel may have missed a failover. */
    const char *doubt = sentinels_confirm(source->sentinels, true);

    if (doubt != NULL) meter_note("warning: %s", doubt);
    go_to_master(source);
    pipeline_close(&source->pipeline);
    if (connect_as(source, "master", failure)) return true;
    if (failure->code == CTL_NO_AUTH)
        meter_note(
            "the URL or KULA_SOURCE_AUTH must have the master's "
            "password; that of the Sentinels goes in KULA_SENTINEL_AUTH");
    return false;
}

static bool
open_as(struct source *source, const struct ctl *ctl, const char *role,
        struct failure *failure)
{
    const char *name = ctl->word_count > 1 ? ctl->words[1] : NULL;
    struct failure as_sentinel = {0};
    bool is_sentinel;

    if (!read_url(source, ctl, ctl->words[0], failure)) return false;
    /* A Sentinel may refuse the master's login. */
    if (name == NULL) {
        if (connect_as(source, role, failure) && !source->is_sentinel)
            return true;
        if (!source->is_sentinel && failure->code != CTL_NO_AUTH) return false;
    }
    source->sentinels =
        sentinels_open(&source->ctl, name, &is_sentinel, &as_sentinel);
    if (is_sentinel || failure->code == CTL_OK) {
        *failure = as_sentinel;
    } else if (source->ctl.port == SENTINEL_PORT_USUAL) {
        meter_note("a Sentinel's password goes in KULA_SENTINEL_AUTH");
    } else if (source->ctl.password == NULL) {
        meter_note("the %s's password goes in its URL or KULA_SOURCE_AUTH",
                   role);
    }
    return source->sentinels != NULL && connect_to_master(source, failure);
}

bool
source_open(struct source *source, const struct ctl *ctl,
            struct failure *failure)
{
    return open_as(source, ctl, "source", failure);
}

bool
source_open_target(struct source *source, const struct ctl *ctl,
                   struct failure *failure)
{
    return open_as(source, ctl, "target", failure);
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
    sentinels_free(source->sentinels);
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
