#include "cluster/replication/log/table.h"

#include "base/err.h"
#include "base/memory.h"
#include "cluster/replication/log/channel.h"
#include "ring/map.h"

enum { OWN_FRAME_BYTES = 4096 }; /* a frame costs less than copying these */

struct peer {
    struct channel_sink sink;
    struct channel channel;
    struct buf due; /* uint64_t ids of the sets to flush, in turn */
    bool is_reachable;
    bool may_send; /* the host is flushing to it */
};

struct row {
    struct rset_table *table;
    struct rset *set;
    uint64_t id;
    uint32_t owners, self;
    uint16_t members[RING_OWNERS_MAX];
    bool is_due[RING_OWNERS_MAX];
    bool is_listed; /* in `changed` */
    size_t backlog_bytes;
};

struct rset_table {
    struct rset_table_options options;
    struct row **rows; /* sorted by id */
    size_t row_count;
    struct peer **peers; /* by node number; NULL until first used */
    size_t peer_count;
    struct buf changed; /* uint64_t ids */
    size_t backlog_bytes;
};

/* Return the place of the first row whose id is not below `id`. */
static size_t
place_of(const struct rset_table *table, uint64_t id)
{
    size_t at = 0;

    for (size_t left = table->row_count; left > 0;) {
        size_t half = left / 2;

        if (table->rows[at + half]->id < id) {
            at += half + 1;
            left -= half + 1;
        } else {
            left = half;
        }
    }
    return at;
}

static struct row *
find_row(const struct rset_table *table, uint64_t id)
{
    size_t at = place_of(table, id);

    return at < table->row_count && table->rows[at]->id == id ? table->rows[at]
                                                              : NULL;
}

/* Return the owner that `node` is in a set, or RSET_NO_OWNER if it is no peer.
 */
static uint32_t
owner_of(const struct row *row, uint16_t node)
{
    for (uint32_t i = 0; row != NULL && i < row->owners; i++) {
        if (row->members[i] == node && i != row->self) return i;
    }
    return RSET_NO_OWNER;
}

static NOINLINE void
add_peer(struct rset_table *table, uint16_t node)
{
    const struct rset_table_options *options = &table->options;
    struct peer *peer = mem_must_zero(sizeof(*peer));

    if (node >= table->peer_count) {
        table->peers = mem_must_array(table->peers, node + 1U, sizeof(void *));
        while (table->peer_count <= node)
            table->peers[table->peer_count++] = NULL;
    }
    peer->channel.out.run = options->run;
    peer->sink = (struct channel_sink){options->send, options->context, node,
                                       options->frame_max};
    table->peers[node] = peer;
}

static inline struct peer *
peer_of(struct rset_table *table, uint16_t node)
{
    if (UNLIKELY(node >= table->peer_count || table->peers[node] == NULL))
        add_peer(table, node);
    return table->peers[node];
}

static void
make_due(struct row *row, uint32_t owner)
{
    if (row->is_due[owner] || owner == row->self) return;
    row->is_due[owner] = true;
    buf_must_add(&peer_of(row->table, row->members[owner])->due, &row->id,
                 sizeof(row->id));
}

static void
on_send(void *context, uint32_t to, struct bytes head, struct bytes body)
{
    struct row *row = context;
    struct peer *peer = peer_of(row->table, row->members[to]);

    if (body.size < OWN_FRAME_BYTES || !peer->may_send ||
        !channel_put_through(&peer->channel, row->id, head, body, &peer->sink))
        channel_put(&peer->channel, row->id, head, body);
    if (!peer->may_send) make_due(row, to); /* it may have more */
}

static void
on_send_slice(void *context, uint32_t to, struct bytes head, struct slice body)
{
    struct row *row = context;
    struct peer *peer = peer_of(row->table, row->members[to]);

    channel_put_slice(&peer->channel, row->id, head, body);
    if (!peer->may_send) make_due(row, to);
}

static void
on_change(void *context, size_t backlog_bytes)
{
    struct row *row = context;

    row->table->backlog_bytes += backlog_bytes - row->backlog_bytes;
    row->backlog_bytes = backlog_bytes;
    for (uint32_t i = 0; i < row->owners; i++)
        make_due(row, i);
    if (!row->is_listed)
        buf_must_add(&row->table->changed, &row->id, sizeof(row->id));
    row->is_listed = true;
}

struct rset_table *
rset_table_new(const struct rset_table_options *options)
{
    struct rset_table *table = mem_must_zero(sizeof(*table));

    ASSERT(options->frame_max > 0);
    table->options = *options;
    return table;
}

void
rset_table_set_run(struct rset_table *table, uint64_t run)
{
    table->options.run = run;
    for (size_t i = 0; i < table->peer_count; i++) {
        if (table->peers[i] != NULL) table->peers[i]->channel.out.run = run;
    }
}

void
rset_table_forget(struct rset_table *table, uint16_t node)
{
    if (node >= table->peer_count || table->peers[node] == NULL) return;
    channel_deinit(&table->peers[node]->channel);
    buf_deinit(&table->peers[node]->due);
    mem_free(table->peers[node]);
    table->peers[node] = NULL;
}

void
rset_table_free(struct rset_table *table)
{
    if (table == NULL) return;
    while (table->row_count > 0)
        rset_table_remove(table, table->rows[table->row_count - 1]->id);
    for (size_t i = 0; i < table->peer_count; i++)
        rset_table_forget(table, (uint16_t)i);
    buf_deinit(&table->changed);
    mem_free(table->peers);
    mem_free(table->rows);
    mem_free(table);
}

struct rset *
rset_table_add(struct rset_table *table, uint64_t id, const uint16_t *members,
               const struct rset_options *options)
{
    struct row *row = mem_must_zero(sizeof(*row));
    struct rset_options linked = *options;
    size_t at = place_of(table, id);

    ASSERT(find_row(table, id) == NULL);
    linked.links = (struct rset_links){on_send, on_send_slice, on_change, row};
    row->table = table;
    row->set = rset_new(&linked);
    row->id = id;
    row->owners = options->owners;
    row->self = options->self;
    memcpy(row->members, members, options->owners * sizeof(*members));
    table->rows =
        mem_must_array(table->rows, table->row_count + 1, sizeof(void *));
    memmove(&table->rows[at + 1], &table->rows[at],
            (table->row_count++ - at) * sizeof(void *));
    table->rows[at] = row;
    return row->set;
}

void
rset_table_attach(struct rset_table *table, uint64_t id)
{
    const struct row *row = find_row(table, id);

    ASSERT(row != NULL);
    for (uint32_t i = 0; i < row->owners; i++) {
        if (i != row->self && peer_of(table, row->members[i])->is_reachable)
            rset_reachable(row->set, i, true);
    }
}

void
rset_table_remove(struct rset_table *table, uint64_t id)
{
    struct row *row = find_row(table, id);
    size_t at = place_of(table, id);

    ASSERT(row != NULL);
    table->backlog_bytes -= row->backlog_bytes;
    rset_free(row->set);
    mem_free(row);
    memmove(&table->rows[at], &table->rows[at + 1],
            (--table->row_count - at) * sizeof(void *));
}

bool
rset_table_changed(const struct rset_table *table, size_t index, uint64_t *id)
{
    if (index >= table->changed.used / sizeof(*id)) return false;
    memcpy(id, table->changed.data + index * sizeof(*id), sizeof(*id));
    return true;
}

void
rset_table_forget_changes(struct rset_table *table)
{
    uint64_t id;

    for (size_t i = 0; rset_table_changed(table, i, &id); i++) {
        struct row *row = find_row(table, id);

        if (row != NULL) row->is_listed = false;
    }
    table->changed.used = 0;
}

void
rset_table_reachable(struct rset_table *table, uint16_t node, bool is_reachable)
{
    peer_of(table, node)->is_reachable = is_reachable;
    for (size_t i = 0; i < table->row_count; i++) {
        uint32_t owner = owner_of(table->rows[i], node);

        if (owner != RSET_NO_OWNER)
            rset_reachable(table->rows[i]->set, owner, is_reachable);
    }
}

void
rset_table_link_reset(struct rset_table *table, uint16_t node)
{
    channel_reset(&peer_of(table, node)->channel);
    for (size_t i = 0; i < table->row_count; i++) {
        uint32_t owner = owner_of(table->rows[i], node);

        if (owner != RSET_NO_OWNER) rset_link_reset(table->rows[i]->set, owner);
    }
}

/* A message for an unknown set is dropped. If that set is added later, it has a
 * new run, and its other owners start again when they hear of that. */
bool
rset_table_deliver(struct rset_table *table, uint16_t node, uint64_t id,
                   struct bytes message)
{
    const struct row *row = find_row(table, id);
    uint32_t owner = owner_of(row, node);

    if (id == 0 && row == NULL && table->options.receive != NULL)
        return table->options.receive(table->options.context, node, message);
    return row == NULL || owner == RSET_NO_OWNER ||
           rset_receive(row->set, owner, message) == ERR_OK;
}

static NOINLINE bool
deliver_slice(struct rset_table *table, uint16_t node, uint64_t id,
              struct slice message)
{
    const struct row *row = find_row(table, id);
    bool is_valid;

    if (row != NULL) rset_lend(row->set, message.block);
    is_valid = rset_table_deliver(table, node, id, message.bytes);
    if (row != NULL) rset_lend(row->set, NULL);
    return is_valid;
}

int
rset_table_receive(struct rset_table *table, uint16_t node, struct bytes frame)
{
    struct channel *channel = &peer_of(table, node)->channel;
    int error = channel_add_frame(channel, frame), taken;
    struct bytes message;
    uint64_t id;

    while ((taken = channel_take(channel, table->options.message_max, &id,
                                 &message)) > 0) {
        const struct row *row = find_row(table, id);

        if (table->options.hold != NULL &&
            table->options.hold(table->options.context, node, id,
                                row != NULL ? row->owners : 0, message))
            continue;
        if (channel->gathered != NULL
                ? !deliver_slice(table, node, id,
                                 (struct slice){message, channel->gathered})
                : !rset_table_deliver(table, node, id, message))
            error = ERR_SYNTAX;
    }
    return taken < 0 ? taken : error;
}

void
rset_table_send(struct rset_table *table, uint16_t node, struct bytes message)
{
    channel_put(&peer_of(table, node)->channel, 0, bytes_of(NULL, 0), message);
}

static uint64_t
stream_end(const struct channel *channel)
{
    return channel->out.offset + channel_unsent(channel);
}

/* Flush due sets until `size` bytes wait or have left. A set that has used
 * its budget is due again, behind the others. */
static void
fill_channel(struct rset_table *table, struct peer *peer, uint16_t node,
             size_t size, bool may_send)
{
    const struct channel *channel = &peer->channel;
    size_t frame_max = table->options.frame_max, at = 0;
    uint64_t end = channel->out.offset + size;

    peer->may_send = may_send;
    while (at < peer->due.used && stream_end(channel) < end) {
        struct row *row;
        uint32_t owner;
        uint64_t id, before = stream_end(channel);

        memcpy(&id, peer->due.data + at, sizeof(id));
        at += sizeof(id);
        row = find_row(table, id);
        owner = owner_of(row, node);
        if (row == NULL || owner == RSET_NO_OWNER) continue;
        row->is_due[owner] = false;
        rset_flush(row->set, owner, frame_max);
        if (stream_end(channel) - before >= frame_max) make_due(row, owner);
    }
    peer->may_send = false;
    peer->due.used -= at;
    if (peer->due.used > 0)
        memmove(peer->due.data, peer->due.data + at, peer->due.used);
}

bool
rset_table_is_idle(struct rset_table *table, uint16_t node)
{
    const struct peer *peer = peer_of(table, node);

    return peer->due.used == 0 && channel_unsent(&peer->channel) == 0;
}

bool
rset_table_has_output(struct rset_table *table, uint16_t node)
{
    struct peer *peer = peer_of(table, node);

    if (channel_unsent(&peer->channel) == 0)
        fill_channel(table, peer, node, 1, false);
    return channel_unsent(&peer->channel) > 0;
}

bool
rset_table_flush(struct rset_table *table, uint16_t node)
{
    struct peer *peer = peer_of(table, node);
    uint64_t offset = peer->channel.out.offset;

    fill_channel(table, peer, node, table->options.frame_max, true);
    if (channel_unsent(&peer->channel) > 0)
        channel_send_frame(&peer->channel, &peer->sink);
    return peer->channel.out.offset != offset;
}

bool
rset_table_take(struct rset_table *table, uint16_t node, size_t budget,
                struct channel *parcel)
{
    struct peer *peer = peer_of(table, node);
    size_t size;

    fill_channel(table, peer, node, budget, true);
    size = channel_unsent(&peer->channel);
    if (size == 0 || size > 2 * budget) return false;
    channel_hand_over(&peer->channel, parcel);
    return true;
}

size_t
rset_table_unsent(const struct rset_table *table, uint16_t node)
{
    if (node >= table->peer_count || table->peers[node] == NULL) return 0;
    return channel_unsent(&table->peers[node]->channel);
}

size_t
rset_table_in_transit(const struct rset_table *table, uint16_t node)
{
    const struct channel *channel;

    if (node >= table->peer_count || table->peers[node] == NULL) return 0;
    channel = &table->peers[node]->channel;
    return channel_unsent(channel) + channel->in.bytes.used - channel->in.taken;
}

/* Lower one limit for all sets until their sum fits. */
bool
rset_table_trim(struct rset_table *table)
{
    size_t limit = table->options.backlog_max;

    while (table->backlog_bytes > table->options.backlog_max) {
        if (limit == 0) return false;
        limit = limit / 4 * 3;
        for (size_t i = 0; i < table->row_count; i++) {
            if (table->rows[i]->backlog_bytes > limit)
                rset_trim(table->rows[i]->set, limit);
        }
    }
    return true;
}
