/*
 * MULTI and EXEC are dropped: the ring serves no clients yet, and the offsets
 * at which the source is asked or left never lie inside a transaction.
 */
#include "ctl/migrate/replay.h"

#include "base/hash.h"
#include "base/memory.h"
#include "ctl/migrate/meter.h"
#include "ctl/wait.h"

enum {
    FILTER_BITS = 64 * 1024 * 1024,
    CLOCK_MARGIN_MS = 500,
    ABSENT = -2, /* from PTTL and the hash field commands */
};

enum trait {
    IGNORED = 1 << 0,
    DELETES = 1 << 1,    /* also sent when a key or field expires */
    OVERWRITES = 1 << 2, /* does not depend on the old value */
    RECOPIED = 1 << 3,   /* is never applied */
    SETS_EXPIRY = 1 << 4,
    SETS_FIELD_EXPIRY = 1 << 5,
    IS_RELATIVE = 1 << 6,
    READS_FIELD = 1 << 7,  /* argument 2 */
    LISTS_FIELDS = 1 << 8, /* replies ABSENT for a missing field */
    MOVES_VALUE = SETS_EXPIRY | SETS_FIELD_EXPIRY,
};

static const struct {
    const char *name;
    uint32_t traits;
} known[] = {
    {"ping", IGNORED},
    {"multi", IGNORED},
    {"exec", IGNORED},
    {"replconf", IGNORED}, /* GETACK: psync.c reports each new offset anyway */
    {"publish", IGNORED},
    {"spublish", IGNORED},
    {"script", IGNORED},
    {"pfcount", IGNORED},
    {"del", DELETES | OVERWRITES},
    {"unlink", DELETES | OVERWRITES},
    {"hdel", DELETES},
    {"mset", OVERWRITES},
    {"setex", OVERWRITES | SETS_EXPIRY | IS_RELATIVE},
    {"psetex", OVERWRITES | SETS_EXPIRY | IS_RELATIVE},
    {"expire", SETS_EXPIRY | IS_RELATIVE},
    {"pexpire", SETS_EXPIRY | IS_RELATIVE},
    {"expireat", SETS_EXPIRY},
    {"pexpireat", SETS_EXPIRY},
    {"rename", MOVES_VALUE},
    {"renamenx", MOVES_VALUE},
    {"hpexpireat", SETS_FIELD_EXPIRY | LISTS_FIELDS},
    {"hpersist", LISTS_FIELDS},
    {"hincrby", READS_FIELD},
    {"hsetex", SETS_FIELD_EXPIRY},
    {"hexpire", RECOPIED},
    {"hpexpire", RECOPIED},
    {"hexpireat", RECOPIED},
    {"hgetex", RECOPIED},
    {"getex", RECOPIED},
    {"restore", RECOPIED},
    {"copy", RECOPIED},
    {"move", RECOPIED},
    {"sort", RECOPIED},
    {"eval", RECOPIED},
    {"evalsha", RECOPIED},
};

/* A command of the batch. Each has two tags: its probes', then its own. */
struct command {
    uint32_t first_key, key_count, traits;
};

void
replay_init(struct replay *replay, struct source *source, struct pipeline *ring,
            struct key_report *skipped)
{
    *replay = (struct replay){.source = source,
                              .ring = ring,
                              .expiring = mem_must_zero(FILTER_BITS / 8)};
    recopy_init(&replay->recopy, source, ring, skipped);
    replay->recopy.copier.observe = replay_observe;
    replay->recopy.copier.context = replay;
}

void
replay_deinit(struct replay *replay)
{
    recopy_deinit(&replay->recopy);
    mem_free(replay->expiring);
    key_list_deinit(&replay->keys);
    buf_deinit(&replay->commands);
}

/* ---- keys that have had an expiry time; `kind` is one of the two traits ----
 */

static uint64_t
filter_bit(struct bytes name, uint32_t kind)
{
    return hash_mix(hash_plain(name), kind) % FILTER_BITS;
}

static void
filter_add(struct replay *replay, struct bytes name, uint32_t kind)
{
    uint64_t bit = filter_bit(name, kind);

    replay->expiring[bit / 8] |= (uint8_t)(1 << bit % 8);
}

static bool
filter_has(const struct replay *replay, struct bytes name, uint32_t kind)
{
    uint64_t bit = filter_bit(name, kind);

    return replay->expiring[bit / 8] >> bit % 8 & 1;
}

bool
replay_observe(void *context, const struct rdb_item *item)
{
    struct replay *replay = context;
    int64_t db;

    if (item->kind == RDB_KEY && item->key.expire_ms != 0)
        filter_add(replay, item->key.name, SETS_EXPIRY);
    if (item->kind == RDB_KEY && item->key.has_field_expiry)
        filter_add(replay, item->key.name, SETS_FIELD_EXPIRY);
    /* A source that is itself a replica sends no SELECT at first. */
    if (item->kind == RDB_AUX &&
        bytes_is_nocase(item->element.name, "repl-stream-db") &&
        number_parse_int(item->element.value, &db) && db >= 0)
        replay->db = (uint64_t)db;
    return true;
}

/* ---- replies ---- */

static bool
lists_absent_field(const redisReply *reply)
{
    size_t i;

    for (i = 0; i < value_count(reply); i++) {
        if (value_number(value_at(reply, i)) == ABSENT) return true;
    }
    return false;
}

/* Keep the least time to live that the command's probes have seen. */
static void
note_probe(struct replay *replay, const redisReply *reply)
{
    int64_t ttl_ms =
        value_number(value_count(reply) > 0 ? value_at(reply, 0) : reply);

    if (ttl_ms != -1 && ttl_ms < replay->least_ttl_ms)
        replay->least_ttl_ms = ttl_ms;
}

static bool
check_reply(void *context, const struct pipeline_step *step, redisReply **reply)
{
    struct replay *replay = context;
    const struct command *command =
        (const struct command *)(void *)replay->commands.data + step->tag / 2;
    const struct key_name *keys = replay->keys.keys + command->first_key;

    if (step->tag % 2 == 0) {
        note_probe(replay, *reply);
        return true;
    }
    if (*reply == NULL || (*reply)->type == REDIS_REPLY_ERROR ||
        replay->least_ttl_ms <=
            wait_now_ms() - replay->sent_ms + CLOCK_MARGIN_MS ||
        ((command->traits & LISTS_FIELDS) && lists_absent_field(*reply))) {
        recopy_want(&replay->recopy, keys, command->key_count);
    } else {
        recopy_spread(&replay->recopy, keys, command->key_count);
    }
    replay->least_ttl_ms = INT64_MAX;
    return true;
}

bool
replay_flush(struct replay *replay)
{
    bool is_ok;

    replay->sent_ms = wait_now_ms();
    replay->least_ttl_ms = INT64_MAX;
    is_ok = pipeline_run(replay->ring, RETRY_NONE, check_reply, replay);
    key_list_clear(&replay->keys);
    replay->commands.used = 0;
    return is_ok && recopy_run(&replay->recopy);
}

/* ---- commands with keys ---- */

static uint32_t
traits_of_set(const struct bytes *args, uint32_t count)
{
    uint32_t traits = OVERWRITES, i;

    for (i = 3; i < count; i++) {
        if (bytes_is_nocase(args[i], "ex") || bytes_is_nocase(args[i], "px")) {
            traits |= SETS_EXPIRY | IS_RELATIVE;
            i++;
        } else if (bytes_is_nocase(args[i], "exat") ||
                   bytes_is_nocase(args[i], "pxat")) {
            traits |= SETS_EXPIRY;
            i++;
        } else if (!bytes_is_nocase(args[i], "nx")) {
            traits &= ~(uint32_t)OVERWRITES;
        }
    }
    return traits;
}

static bool
has_word(const struct bytes *args, uint32_t count, const char *word)
{
    uint32_t i;

    for (i = 2; i < count; i++) {
        if (bytes_is_nocase(args[i], word)) return true;
    }
    return false;
}

/* index_copy.h copies the result. Redis replicates some commands under other
 * names, such as FT._CREATEIFNX. */
static bool
changes_index(struct bytes name)
{
    static const char *const starts[] = {"ft.create", "ft._create",
                                         "ft.drop",   "ft._drop",
                                         "ft.alter",  "ft._alter"};

    for (size_t i = 0; i < ARRAY_LEN(starts); i++) {
        size_t size = min_u64(strlen(starts[i]), name.size);

        if (bytes_is_nocase(bytes_of(name.data, size), starts[i])) return true;
    }
    return false;
}

static uint32_t
traits_of(const struct bytes *args, uint32_t count)
{
    size_t i;

    if (bytes_is_nocase(args[0], "set")) return traits_of_set(args, count);
    if (changes_index(args[0])) return IGNORED;
    if (bytes_is_nocase(args[0], "hsetex") &&
        (has_word(args, count, "keepttl") || has_word(args, count, "fxx")))
        return SETS_FIELD_EXPIRY | READS_FIELD;
    for (i = 0; i < ARRAY_LEN(known); i++) {
        if (bytes_is_nocase(args[0], known[i].name)) return known[i].traits;
    }
    return 0;
}

/* MOVE key db, and COPY source destination DB db, reach into another database.
 */
static void
add_foreign_key(struct replay *replay, const struct bytes *args, uint32_t count)
{
    int64_t db;
    uint32_t i;

    if (bytes_is_nocase(args[0], "move") && count == 3 &&
        number_parse_int(args[2], &db))
        key_list_add(&replay->keys, (struct key_name){(uint64_t)db, args[1]});
    for (i = 3; bytes_is_nocase(args[0], "copy") && i + 1 < count; i++) {
        if (bytes_is_nocase(args[i], "db") &&
            number_parse_int(args[i + 1], &db))
            key_list_add(&replay->keys,
                         (struct key_name){(uint64_t)db, args[2]});
    }
}

/* HINCRBY key field ..., or HSETEX key ... FIELDS count field value ... */
static void
add_field_probes(struct replay *replay, uint32_t tag, const struct bytes *args,
                 uint32_t count)
{
    uint32_t at = 2;

    if (bytes_is_nocase(args[0], "hsetex")) {
        while (at < count && !bytes_is_nocase(args[at], "fields"))
            at++;
        at += 2;
    }
    for (; at < count; at += 2) {
        pipeline_add(replay->ring, (uint32_t)replay->db, tag,
                     PIPELINE_WORDS(BYTES_LIT("HPTTL"), args[1],
                                    BYTES_LIT("FIELDS"), BYTES_LIT("1"),
                                    args[at]));
    }
}

static void
queue_command(struct replay *replay, const struct command *command,
              const struct bytes *args, uint32_t count)
{
    uint32_t tag = (uint32_t)(2 * (replay->commands.used / sizeof(*command))),
             i;

    for (i = 0; i < command->key_count; i++) {
        struct bytes name = replay->keys.keys[command->first_key + i].name;
        bool has_field_expiry = filter_has(replay, name, SETS_FIELD_EXPIRY);

        if (!(command->traits & OVERWRITES) &&
            (has_field_expiry || filter_has(replay, name, SETS_EXPIRY)))
            pipeline_add(replay->ring, (uint32_t)replay->db, tag,
                         PIPELINE_WORDS(BYTES_LIT("PTTL"), name));
        if ((command->traits & READS_FIELD) && has_field_expiry)
            add_field_probes(replay, tag, args, count);
        if (command->traits & SETS_EXPIRY)
            filter_add(replay, name, SETS_EXPIRY);
        if (command->traits & SETS_FIELD_EXPIRY)
            filter_add(replay, name, SETS_FIELD_EXPIRY);
    }
    pipeline_add(replay->ring, (uint32_t)replay->db, tag + 1, args, count);
    buf_must_add(&replay->commands, command, sizeof(*command));
}

static bool
can_apply(const struct replay *replay, uint32_t traits,
          const struct bytes *args, uint32_t count)
{
    uint64_t size = 0;
    uint32_t i;

    for (i = 0; i < count; i++)
        size += args[i].size + NUMBER_INT_ROOM;
    return !(traits & RECOPIED) &&
           !((traits & IS_RELATIVE) && replay->is_late) &&
           replay->db < replay->ring->db_count &&
           size <= replay->ring->request_bytes_max;
}

static void
note_unapplied(struct replay *replay, struct bytes name, const char *reason)
{
    meter_note("could not apply %.*s: %s", (int)min_u64(name.size, 64),
               name.data, reason);
    replay->other_problems++;
}

static bool
add_keyed(struct replay *replay, uint32_t traits, const struct bytes *args,
          uint32_t count)
{
    enum { BATCH_KEYS = 4096 };
    struct command command = {.first_key = replay->keys.count,
                              .traits = traits};

    if (!source_find_keys(replay->source, replay->db, args, count,
                          &replay->keys))
        return false;
    add_foreign_key(replay, args, count);
    command.key_count = replay->keys.count - command.first_key;
    if (command.key_count == 0) {
        note_unapplied(replay, args[0], "it names no key");
    } else if (recopy_covers(&replay->recopy,
                             replay->keys.keys + command.first_key,
                             command.key_count)) {
        /* its effect comes with the copy */
    } else if (can_apply(replay, traits, args, count)) {
        queue_command(replay, &command, args, count);
    } else {
        recopy_want(&replay->recopy, replay->keys.keys + command.first_key,
                    command.key_count);
    }
    return (!pipeline_is_full(replay->ring) &&
            replay->keys.count < BATCH_KEYS) ||
           replay_flush(replay);
}

/* ---- commands without keys ---- */

static bool
apply_flush(struct replay *replay, const struct bytes *args)
{
    bool is_all = bytes_is_nocase(args[0], "flushall");

    if (!replay->owns_ring) {
        return failure_set(replay->ring->failure, CTL_REFUSED,
                           "the source was flushed, but the ring may hold "
                           "other keys too; it was left as it is");
    }
    if (!is_all && replay->db >= replay->ring->db_count) return true;
    if (!replay_flush(replay)) return false;
    freeReplyObject(pipeline_call(
        replay->ring, is_all ? PIPELINE_ANY_DB : (uint32_t)replay->db, args,
        1));
    recopy_want_all_again(&replay->recopy);
    return replay->ring->failure->code == CTL_OK;
}

static bool
apply_function(struct replay *replay, const struct bytes *args, uint32_t count)
{
    redisReply *reply =
        replay_flush(replay)
            ? pipeline_try(replay->ring, PIPELINE_ANY_DB, args, count)
            : NULL;

    if (reply == NULL) return false;
    if (reply->type == REDIS_REPLY_ERROR)
        note_unapplied(replay, args[0], reply->str);
    freeReplyObject(reply);
    return true;
}

enum replay_result
replay_add(struct replay *replay, const struct bytes *args, uint32_t count,
           int64_t offset)
{
    uint32_t traits = traits_of(args, count);
    int64_t db;
    bool is_ok;

    recopy_advance(&replay->recopy, offset);
    if (traits & IGNORED) return REPLAY_OK;
    if (count == 2 && bytes_is_nocase(args[0], "select") &&
        number_parse_int(args[1], &db)) {
        replay->db = (uint64_t)db;
        return REPLAY_OK;
    }
    replay->command_count++;
    if (!(traits & DELETES)) replay->last_write_ms = wait_now_ms();
    if (bytes_is_nocase(args[0], "swapdb")) return REPLAY_NEEDS_SNAPSHOT;
    if (bytes_is_nocase(args[0], "flushall") ||
        bytes_is_nocase(args[0], "flushdb")) {
        is_ok = apply_flush(replay, args);
    } else if (bytes_is_nocase(args[0], "function")) {
        is_ok = apply_function(replay, args, count);
    } else {
        is_ok = add_keyed(replay, traits, args, count);
    }
    return is_ok ? REPLAY_OK : REPLAY_FAILED;
}
