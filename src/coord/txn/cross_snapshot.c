/*
 * A snapshot is a DUMP of the staged key and a RESTORE, planned like any of the
 * script's commands.
 */
#include "coord/txn/cross_snapshot.h"

#include "base/number.h"
#include "coord/txn/cross_plan.h"
#include "coord/txn/cross_stage.h"

enum {
    STEP_BYTES_LEAST = 16 * 1024, /* fewer are not worth the round trips */
    SAVING_LEAST = 4,             /* steps / value */
};

/* Run a command in a database. Its reply replaces what `reply` had. */
static void
run(struct cross *cross, uint32_t db, const struct bytes *args, uint32_t count,
    struct reply *reply)
{
    uint32_t selected = cross->client.db;
    struct cmd_call call = {.env = cross->call.env,
                            .client = &cross->client,
                            .spec = cmd_find(args, count),
                            .args = args,
                            .arg_count = count,
                            .reply = reply,
                            .store = cross->call.store,
                            .wall_ms = cross->wall_ms,
                            .is_in_exec = true};

    reply->out.used = 0;
    cross->client.db = db;
    cross_plan(cross, &call);
    cross->client.db = selected;
    if (cross_is_running(cross) && (call.spec->flags & CMD_WRITE))
        cross_steps(cross)[cross_step_count(cross) - 1].is_overwrite = true;
    cross_stage(cross, NULL, 0);
    cross_reply(cross, reply);
}

/* Read an integer reply, or the length of a bulk string, where nil has -1. */
static bool
read_number(const struct reply *reply, int64_t *number)
{
    struct bytes text = buf_bytes(&reply->out);
    const char *end = text.size > 0 ? memchr(text.data, '\r', text.size) : NULL;

    return !reply->is_broken && end != NULL &&
           (text.data[0] == ':' || text.data[0] == '$') &&
           number_parse_int(
               bytes_of(text.data + 1, (size_t)(end - text.data) - 1), number);
}

static void
restore(struct cross *cross, const struct store_key *key, struct bytes payload,
        struct reply *reply)
{
    char digits[NUMBER_INT_ROOM];
    int64_t expiry_ms;

    run(cross, key->db,
        (const struct bytes[]){BYTES_LIT("pexpiretime"), key->name}, 2, reply);
    if (!read_number(reply, &expiry_ms)) return;
    if (expiry_ms == cross->wall_ms) return; /* RESTORE would delete it */
    if (expiry_ms < 0) expiry_ms = 0;
    run(cross, key->db,
        (const struct bytes[]){
            BYTES_LIT("restore"), key->name,
            bytes_of(digits, number_format_int(digits, expiry_ms)), payload,
            BYTES_LIT("replace"), BYTES_LIT("absttl")},
        6, reply);
}

/* After an error the key simply keeps its steps. */
static void
snapshot(struct cross *cross, struct store_key key, size_t step_bytes)
{
    struct reply reply, dump;
    int64_t size = 0;
    bool is_small;

    reply_init(&reply);
    reply_init(&dump);
    run(cross, key.db,
        (const struct bytes[]){BYTES_LIT("memory"), BYTES_LIT("usage"),
                               key.name},
        3, &reply);
    is_small = read_number(&reply, &size) &&
               size < (int64_t)(step_bytes / SAVING_LEAST);
    if (is_small && size < 0) {
        run(cross, key.db, (const struct bytes[]){BYTES_LIT("del"), key.name},
            2, &reply);
    } else if (is_small) {
        run(cross, key.db, (const struct bytes[]){BYTES_LIT("dump"), key.name},
            2, &dump);
        if (read_number(&dump, &size) && size > 0)
            restore(cross, &key,
                    bytes_of(dump.out.data + dump.out.used - 2 - size,
                             (size_t)size),
                    &reply);
    }
    reply_deinit(&dump);
    reply_deinit(&reply);
}

/* A step with several keys may only read some of them, so it does not count.
 * Nor does an overwrite, which cannot get smaller. */
static void
weigh_keys(struct cross *cross)
{
    uint32_t i;

    for (i = 0; i < cross->key_set.count; i++)
        cross_keys(cross)[i].step_bytes = 0;
    for (i = 0; i < cross_step_count(cross); i++) {
        const struct cross_step *step = &cross_steps(cross)[i];

        if (step->is_write && !step->is_overwrite && step->keys == 1)
            cross_keys(cross)[*cross_keys_of(cross, step)].step_bytes +=
                sizeof(*step) + step->args.size;
    }
}

void
cross_snapshot(struct cross *cross)
{
    uint32_t i;

    if (cross_is_running(cross)) weigh_keys(cross);
    for (i = 0; i < cross->key_set.count && cross_is_running(cross); i++) {
        size_t step_bytes = cross_keys(cross)[i].step_bytes;

        if (step_bytes >= STEP_BYTES_LEAST)
            snapshot(cross, cross->key_set.keys[i], step_bytes);
    }
}
