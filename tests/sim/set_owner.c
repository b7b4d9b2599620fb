/*
 * set_owner.c - the host of a simulated owner: its keys, commit log and
 * repairs.
 */
#include "set_world.h"

#include <stdio.h>

enum { RESEND_BYTES_MAX = 600 };

/* A disk record is the keys at that moment, followed by one of these. */
enum record { RECORD_CHECKPOINT, RECORD_ENTRY, RECORD_KEYS };

struct change {
    uint32_t key, base, version;
    uint32_t is_whole_value;
};

static void
write_record(struct owner *node, enum record record, struct bytes bytes)
{
    byte_queue_push(&node->disk, record,
                    bytes_of(&node->keys, sizeof(node->keys)), bytes);
}

static void
on_send(void *context, uint32_t to, struct bytes head, struct bytes body)
{
    struct owner *node = context;
    struct world *world = node->world;
    struct buf message = {0};

    if (world_is_distant(world, node->id, to))
        world->totals.distant_bytes += body.size;
    else if (body.size > 0 && rset_own_tenure(node->set) == 0)
        world->totals.fed_messages += !rset_is_repairing(node->set);
    buf_must_add(&message, head.data, head.size);
    buf_must_add(&message, body.data, body.size);
    world_send(context, to, TRAFFIC_SET, buf_bytes(&message));
    buf_deinit(&message);
}

/* Tenures are unique, but no more ordered than skewed clocks would make them.
 */
static uint64_t
on_new_tenure(void *context, uint64_t above)
{
    struct owner *node = context;

    node->last_tenure = max_u64(node->last_tenure, above / NODES_MAX) + 1 +
                        world_random(node->world, 3);
    node->world->totals.tenures++;
    return node->last_tenure * NODES_MAX + node->id;
}

static void
on_explain(void *context, const char *act, uint32_t other, const char *reason)
{
    struct owner *node = context;
    struct buf *lines = &node->world->reasons;
    size_t start = lines->used;

    buf_must_printf(lines, "%c %s", 'A' + (int)node->id, act);
    if (other != RSET_NO_OWNER) buf_must_printf(lines, " %c", 'A' + (int)other);
    buf_must_printf(lines, ": %s\n", reason);
    if (node->world->is_noisy)
        printf("%u %.*s", node->id, (int)(lines->used - start),
               lines->data + start);
}

static void
on_apply(void *context, struct bytes changes)
{
    struct owner *node = context;
    bool is_repairing = rset_info(node->set).is_repairing;
    struct change change;

    for (size_t at = 0; at < changes.size; at += sizeof(change)) {
        memcpy(&change, changes.data + at, sizeof(change));
        if (change.is_whole_value ||
            node->keys.version[change.key] == change.base) {
            node->keys.version[change.key] = change.version;
        } else if (is_repairing) {
            node->wanted |= 1U << change.key;
        } else {
            world_fail(node->world, "a change set met another base version");
        }
    }
    if (is_repairing) write_record(node, RECORD_KEYS, bytes_of(NULL, 0));
}

static void
on_log(void *context, struct position position, struct bytes header,
       struct bytes changes)
{
    (void)changes;
    write_record(context, RECORD_ENTRY, header);
    check_prefix(context, position);
    world_trace(context, "logs");
}

static void
on_save(void *context)
{
    struct owner *node = context;
    struct rset_info info = rset_info(node->set);
    struct buf checkpoint = {0};

    rset_checkpoint(node->set, &checkpoint);
    byte_queue_clear(&node->disk);
    write_record(node, RECORD_CHECKPOINT, buf_bytes(&checkpoint));
    node->synced_records = 1;
    buf_deinit(&checkpoint);
    if (!info.is_repairing) check_prefix(node, info.position);
    world_trace(node, "saves");
}

static void
on_begin_repair(void *context, uint32_t follower)
{
    struct owner *node = context;

    node->uncompared[follower] = (1U << KEYS) - 1;
    node->world->totals.repairs++;
    node->world->totals.fed_repairs += rset_own_tenure(node->set) == 0;
}

/* The primary sends one key's version. The follower sends the keys it wants. */
static void
on_piece(void *context, uint32_t from, struct bytes piece)
{
    struct owner *node = context;
    struct change change;

    if (piece.size == sizeof(node->wanted)) {
        uint32_t wanted;

        memcpy(&wanted, piece.data, sizeof(wanted));
        node->uncompared[from] |= wanted;
        return;
    }
    memcpy(&change, piece.data, sizeof(change));
    node->keys.version[change.key] = change.version;
    node->wanted &= ~(1U << change.key);
    write_record(node, RECORD_KEYS, bytes_of(NULL, 0));
}

static bool
on_end(void *context)
{
    struct owner *node = context;

    if (node->wanted == 0) return true;
    FOR_NODES(node->world, peer) {
        if (peer == node) continue;
        (void)rset_send_piece(node->set, peer->id,
                              bytes_of(&node->wanted, sizeof(node->wanted)));
    }
    return false;
}

bool
owner_compare_key(struct owner *node, uint32_t follower)
{
    uint32_t *uncompared = &node->uncompared[follower];
    struct change piece = {0};

    if (*uncompared == 0 || node->is_comparison_paused ||
        (node->world->slow >> follower & 1))
        return false;
    do
        piece.key = world_random(node->world, KEYS);
    while (!(*uncompared & 1U << piece.key));
    piece.version = node->keys.version[piece.key];
    *uncompared &= ~(1U << piece.key);
    if (rset_is_repairing(node->set) ||
        !rset_send_piece(node->set, follower,
                         bytes_of(&piece, sizeof(piece)))) {
        *uncompared = 0;
    } else if (*uncompared == 0) {
        rset_end_repair(node->set, follower);
    }
    return true;
}

void
owner_change_key(struct owner *node, uint32_t key,
                 const struct rset_request *writer, struct buf *changes)
{
    struct change change = {
        .key = key,
        .base = node->keys.version[key],
        .is_whole_value = world_random(node->world, 2),
    };

    change.version = check_new_version(node->world, change.base, writer);
    node->keys.version[key] = change.version;
    buf_must_add(changes, &change, sizeof(change));
}

bool
owner_sync(struct owner *node)
{
    if (node->synced_records == node->disk.count) return false;
    node->synced_records = node->disk.count;
    rset_synced(node->set, rset_info(node->set).position);
    return true;
}

static void
recover(struct owner *node)
{
    node->keys = (struct keys){0};
    for (size_t i = 0; i < node->disk.count; i++) {
        struct bytes record = byte_queue_get(&node->disk, i);
        struct bytes rest = bytes_of(record.data + sizeof(node->keys),
                                     record.size - sizeof(node->keys));
        uint64_t kind = byte_queue_at(&node->disk, i)->tag;

        memcpy(&node->keys, record.data, sizeof(node->keys));
        if ((kind == RECORD_CHECKPOINT && rset_restore(node->set, rest) != 0) ||
            (kind == RECORD_ENTRY && rset_replay(node->set, rest) != 0))
            world_fail(node->world, "the commit log was refused");
    }
    if (node->next_start == RSET_STOPPED) node->keys = (struct keys){0};
    if (node->next_start == RSET_DAMAGED)
        node->keys.version[world_random(node->world, KEYS)] = 0;
}

static uint32_t
distant_owners(const struct owner *node)
{
    uint32_t owners = 0;

    FOR_NODES(node->world, other)
        owners |= (uint32_t)world_is_distant(node->world, node->id, other->id)
                  << other->id;
    return owners;
}

static bool
on_may_name_runs(void *context)
{
    (void)context;
    return true;
}

void
owner_start(struct owner *node)
{
    static const struct rset_host host = {
        .new_tenure = on_new_tenure,
        .apply = on_apply,
        .log = on_log,
        .save = on_save,
        .explain = on_explain,
        .begin_repair = on_begin_repair,
        .receive_piece = on_piece,
        .has_all_keys = on_end,
        .may_name_runs = on_may_name_runs,
    };
    struct rset_options options = node->world->options;

    options.links = (struct rset_links){.send = on_send, .context = node};
    options.host = &host;
    options.context = node;
    options.self = node->id;
    options.run = ++node->run;
    node->set = rset_new(&options);
    node->resend = (struct resend){
        .session = node->id, .run = node->run, .bytes_max = RESEND_BYTES_MAX};
    node->route = RSET_NO_OWNER;
    recover(node);
    /* A copy of the files loses the same as a power failure. */
    if (node->next_start == RSET_TRUNCATED && node->disk.count > 0 &&
        node->run % 2 == 0) {
        rset_suspect_restore(node->set);
        node->next_start = RSET_INTACT;
    }
    rset_start(node->set, node->next_start);
    rset_note_distant(node->set, distant_owners(node), node->world->turn);
    rset_avoid(node->set, node->world->avoided);
    rset_prefer(node->set, node->world->avoided != 0
                               ? !(node->world->avoided >> node->id & 1)
                               : node->id == node->world->preferred);
    world_trace(node, "has started");
    check_owner(node);
}

static bool
loses_data(const struct world *world, enum restart how)
{
    return how == RESTART_POWER ? !world->options.waits_for_sync
                                : how != RESTART_CRASH;
}

/* Any number of orderly stops are safe, because each hands over. */
bool
owner_may_lose(const struct owner *node, enum restart how)
{
    uint32_t others = 0;
    bool is_orderly = how == RESTART_ORDERLY;

    if (!loses_data(node->world, how)) return true;
    FOR_NODES(node->world, other) {
        others += other != node && other->has_lost;
        is_orderly &= !other->has_lost || other->has_handed_over;
    }
    return is_orderly || others + 1 < node->world->options.quorum;
}

void
owner_damage(struct owner *node)
{
    struct world *world = node->world;

    client_end_writes(node, false);
    world_trace(node, "loses a key");
    world->has_lost_too_much |= !owner_may_lose(node, RESTART_DAMAGED);
    world->has_lost_any = node->has_lost = true;
    node->has_handed_over = false;
    node->keys.version[world_random(world, KEYS)] = 0;
    rset_damage(node->set);
    check_owner(node);
}

static void
keep_records(struct owner *node, size_t count)
{
    struct byte_queue kept = {0};

    for (size_t i = 0; i < count; i++) {
        byte_queue_push(&kept, byte_queue_at(&node->disk, i)->tag,
                        byte_queue_get(&node->disk, i), bytes_of(NULL, 0));
    }
    byte_queue_clear(&node->disk);
    node->disk = kept;
}

void
owner_stop(struct owner *node, enum restart how)
{
    static const char *const events[] = {"crashes", "loses power", "loses all",
                                         "is damaged", "stops"};
    struct world *world = node->world;
    uint32_t unsynced = (uint32_t)(node->disk.count - node->synced_records);
    bool loses;

    if (how == RESTART_ORDERLY && world->options.waits_for_sync)
        how = RESTART_CRASH;
    loses = loses_data(world, how);
    world_trace(node, events[how]);
    world->has_lost_too_much |= !owner_may_lose(node, how);
    world->has_lost_any |= loses;
    if (how == RESTART_EMPTY) keep_records(node, 0);
    if (how == RESTART_POWER) {
        keep_records(node,
                     node->synced_records + world_random(world, unsynced + 1));
    }
    client_end_writes(node, true);
    rset_free(node->set);
    resend_deinit(&node->resend);
    *node = (struct owner){
        .world = world,
        .id = node->id,
        .run = node->run,
        .last_tenure = node->last_tenure,
        .disk = node->disk,
        .has_lost = node->has_lost || loses,
        .has_handed_over = (how == RESTART_ORDERLY || !loses) &&
                           (!node->has_lost || node->has_handed_over),
        .next_start = how == RESTART_ORDERLY   ? RSET_STOPPED
                      : how == RESTART_DAMAGED ? RSET_DAMAGED
                      : loses                  ? RSET_TRUNCATED
                                               : RSET_INTACT,
    };
    FOR_NODES(world, peer) {
        world_reset_link(world, node->id, peer->id);
        world_reset_link(world, peer->id, node->id);
    }
}
