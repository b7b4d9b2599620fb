/*
 * One owner of a set of three reads a checkpoint, a logged entry and then any
 * number of messages, deltas and frames. None may break an invariant, and the
 * owner's own checkpoints must always load.
 *
 *     u8 how it starts, bytes checkpoint, bytes entry, { u8 event, bytes } ...
 */
#include "bus/wire.h"
#include "cluster/replication/log/channel.h"
#include "cluster/replication/log/message.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

enum { FROM_FIRST, FROM_SECOND, WRITE, STOP, FRAME, EVENTS };

static void
send_nowhere(void *context, uint32_t owner, struct bytes head,
             struct bytes body)
{
    (void)context, (void)owner, (void)head, (void)body;
}

static void
ignore_message(void *context, uint32_t owner, struct bytes bytes)
{
    (void)context, (void)owner, (void)bytes;
}

static uint64_t
next_tenure(void *context, uint64_t above)
{
    (void)context;
    return above + 1;
}

static void
ignore_changes(void *context, struct bytes changes)
{
    (void)context, (void)changes;
}

static void
ignore_entry(void *context, struct position position, struct bytes header,
             struct bytes changes)
{
    (void)context, (void)position, (void)header, (void)changes;
}

static void
ignore_save(void *context)
{
    (void)context;
}

static void
ignore_repair(void *context, uint32_t follower)
{
    (void)context, (void)follower;
}

static bool
has_all_keys(void *context)
{
    (void)context;
    return true;
}

static int64_t clock_ms;

static int64_t
read_clock(void *context)
{
    (void)context;
    return clock_ms += 3;
}

static void
handle(struct rset *set, uint32_t event, struct bytes bytes)
{
    struct rset_request request = {.session = 7, .run = 1, .sequence = 3};
    struct rset_ticket ticket;
    struct rset_read read;
    struct bytes reply;

    if (event == STOP) {
        rset_stop(set);
    } else if (event != WRITE) {
        ASSERT(set_message_entries(bytes, 3).size <= bytes.size);
        if (rset_receive(set, event, bytes) != 0) rset_link_reset(set, event);
    } else if (rset_admit(set, &request, &reply, &ticket) == RSET_EXECUTE) {
        (void)rset_append(set, &request, bytes, bytes, bytes_of(NULL, 0));
    }
    rset_lease_allow(set, 3);
    rset_lease_ask(set, 2, bytes.size % 2 == 0 ? 100 : 0);
    (void)rset_lease_tick(set);
    read = rset_begin_read(set, 2);
    if (rset_poll_read(set, &read, &ticket)) (void)rset_outcome(set, ticket, 3);
    for (uint32_t owner = 0; owner < 2; owner++) {
        rset_flush(set, owner, 100);
        (void)rset_send_piece(set, owner, bytes);
    }
}

static void
handle_frame(struct rset *set, struct channel *channel, struct bytes frame)
{
    struct bytes message;
    uint64_t id;

    if (channel_add_frame(channel, frame) != 0) return;
    while (channel_take(channel, 1000, &id, &message) > 0)
        handle(set, FROM_FIRST, message);
}

int
LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static const struct rset_host host = {
        .new_tenure = next_tenure,
        .apply = ignore_changes,
        .log = ignore_entry,
        .save = ignore_save,
        .lease_clock_ms = read_clock,
        .lease_changed = ignore_save,
        .begin_repair = ignore_repair,
        .receive_piece = ignore_message,
        .has_all_keys = has_all_keys,
    };
    static const struct rset_options options = {.links = {.send = send_nowhere},
                                                .host = &host,
                                                .owners = 3,
                                                .quorum = 2,
                                                .self = 2,
                                                .run = 1,
                                                .backlog_max = 100,
                                                .replies_max = 100};
    struct wire_reader in = wire_reader(bytes_of(data, size));
    enum rset_start how = (enum rset_start)(wire_u8(&in) % (RSET_DAMAGED + 1));
    struct bytes checkpoint = wire_bytes(&in), entry = wire_bytes(&in);
    struct rset *set = rset_new(&options), *again = rset_new(&options);
    struct channel channel = {0};
    struct buf saved = {0};

    if ((checkpoint.size > 0 && rset_restore(set, checkpoint) != 0) ||
        (entry.size > 0 && rset_replay(set, entry) != 0))
        how = RSET_DAMAGED;
    clock_ms = 0;
    rset_start(set, how);
    rset_prefer(set, size % 2 == 0);
    rset_reachable(set, 0, true);
    rset_reachable(set, 1, true);
    while (!in.is_bad) {
        uint32_t event = wire_u8(&in) % EVENTS;

        if (event == FRAME) {
            handle_frame(set, &channel, wire_bytes(&in));
        } else {
            handle(set, event, wire_bytes(&in));
        }
    }
    rset_checkpoint(set, &saved);
    ASSERT(rset_restore(again, buf_bytes(&saved)) == 0);
    ASSERT(position_equal(rset_info(again).position, rset_info(set).position));
    buf_deinit(&saved);
    channel_deinit(&channel);
    rset_free(again);
    rset_free(set);
    return 0;
}
