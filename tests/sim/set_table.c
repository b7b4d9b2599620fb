/*
 * set_table.c - five nodes with ten replica sets, which share links and
 * backlog. A set's only key is a hash of all its entries' changes.
 */
#include "base/hash.h"
#include "base/memory.h"
#include "base/rng.h"
#include "cluster/replication/log/byte_queue.h"
#include "cluster/replication/log/channel.h"
#include "cluster/replication/log/table.h"
#include "support/plain.h"

enum {
    NODES = 5,
    SETS = 10,
    OWNERS = 3,
    FRAME_MAX = 8000, /* some entries get a frame of their own */
    MESSAGE_MAX = 200000,
    BACKLOG_MAX = 20000,
};

/* Each set's first member is its preferred primary. */
static const uint16_t members[SETS][OWNERS] = {
    {0, 1, 2}, {1, 2, 3}, {2, 3, 4}, {3, 4, 0}, {4, 0, 1},
    {0, 1, 3}, {1, 2, 4}, {2, 3, 0}, {3, 4, 1}, {4, 0, 2}};

struct copy {
    struct rset *set;
    uint32_t self;
    uint64_t key;
};

static struct host {
    struct rset_table *table;
    struct copy copies[SETS];
    struct byte_queue links[NODES]; /* to each node */
    bool is_down;
} hosts[NODES];

static struct plain tally;
static struct rng rng;
static uint64_t last_tenure, frames, largest_frame;
static char payload[MESSAGE_MAX];

static void
on_frame(void *context, uint16_t node, const struct bytes *parts,
         struct shared_block *block)
{
    struct host *host = context;
    struct buf frame = {0};

    (void)block;
    for (uint32_t i = 0; i < CHANNEL_FRAME_PARTS; i++)
        buf_must_add(&frame, parts[i].data, parts[i].size);
    frames++;
    largest_frame = max_u64(largest_frame, frame.used);
    byte_queue_push(&host->links[node], 0, buf_bytes(&frame),
                    bytes_of(NULL, 0));
    buf_deinit(&frame);
}

static uint64_t
on_new_tenure(void *context, uint64_t above)
{
    (void)context, (void)above;
    return ++last_tenure;
}

static void
on_apply(void *context, struct bytes changes)
{
    struct copy *copy = context;

    for (size_t i = 0; i < changes.size; i++)
        copy->key = hash_mix(copy->key + 1, (uint8_t)changes.data[i] + 1U);
}

static void
on_log(void *context, struct position position, struct bytes header,
       struct bytes changes)
{
    (void)context, (void)position, (void)header, (void)changes;
}

static void
on_save(void *context)
{
    (void)context;
}

static void
on_begin_repair(void *context, uint32_t follower)
{
    struct copy *copy = context;

    if (rset_send_piece(copy->set, follower,
                        bytes_of(&copy->key, sizeof(copy->key))))
        rset_end_repair(copy->set, follower);
}

static void
on_piece(void *context, uint32_t from, struct bytes piece)
{
    struct copy *copy = context;

    (void)from;
    memcpy(&copy->key, piece.data, sizeof(copy->key));
}

static bool
on_end(void *context)
{
    (void)context;
    return true;
}

static void
add_copy(uint32_t id, uint32_t self)
{
    static const struct rset_host callbacks = {
        .new_tenure = on_new_tenure,
        .apply = on_apply,
        .log = on_log,
        .save = on_save,
        .begin_repair = on_begin_repair,
        .receive_piece = on_piece,
        .has_all_keys = on_end,
    };
    struct host *host = &hosts[members[id][self]];
    struct copy *copy = &host->copies[id];
    struct rset_options options = {.host = &callbacks,
                                   .context = copy,
                                   .owners = OWNERS,
                                   .quorum = 2,
                                   .self = self,
                                   .run = 1,
                                   .backlog_max = BACKLOG_MAX};

    copy->self = self;
    copy->set = rset_table_add(host->table, id, members[id], &options);
    rset_start(copy->set, RSET_INTACT);
    rset_table_attach(host->table, id);
    rset_prefer(copy->set, self == 0);
}

static bool
step(uint16_t from, uint16_t to)
{
    struct byte_queue *link = &hosts[from].links[to];

    if (from == to || hosts[from].is_down || hosts[to].is_down) return false;
    if (link->count == 0 && !rset_table_flush(hosts[from].table, to))
        return false;
    ASSERT(rset_table_receive(hosts[to].table, from, byte_queue_get(link, 0)) ==
           0);
    byte_queue_pop(link);
    (void)rset_table_trim(hosts[to].table);
    return true;
}

static void
settle(void)
{
    for (bool has_acted = true; has_acted;) {
        has_acted = false;
        for (uint32_t i = 0; i < NODES * NODES; i++)
            has_acted |= step((uint16_t)(i / NODES), (uint16_t)(i % NODES));
    }
}

static void
set_down(uint16_t node, bool is_down)
{
    hosts[node].is_down = is_down;
    for (uint32_t i = 0; i < NODES; i++) {
        if (i != node) rset_table_reachable(hosts[i].table, node, !is_down);
    }
}

/* Sets are added at different times, as layouts reach nodes. */
static void
begin(uint64_t seed)
{
    rng.state = seed;
    for (uint32_t i = 0; i < NODES; i++) {
        struct rset_table_options options = {on_frame,    NULL,       NULL,
                                             &hosts[i],   1,          FRAME_MAX,
                                             MESSAGE_MAX, BACKLOG_MAX};

        hosts[i] = (struct host){.table = rset_table_new(&options)};
    }
    for (uint32_t i = 0; i < NODES; i++)
        set_down((uint16_t)i, false);
    for (uint32_t self = OWNERS; self-- > 0;) {
        for (uint32_t id = 0; id < SETS; id++)
            add_copy(id, self);
        settle();
    }
}

static struct copy *
primary_of(uint32_t id)
{
    for (uint32_t i = 0; i < OWNERS; i++) {
        struct copy *copy = &hosts[members[id][i]].copies[id];

        if (!hosts[members[id][i]].is_down && rset_may_append(copy->set))
            return copy;
    }
    return NULL;
}

static bool
write_to(uint32_t id, size_t size)
{
    struct copy *copy = primary_of(id);
    struct bytes changes = bytes_of(payload, size);

    if (copy == NULL) return false;
    payload[rng_below(&rng, size)] = (char)rng_next(&rng);
    on_apply(copy, changes);
    (void)rset_append(copy->set, NULL, bytes_of(NULL, 0), changes,
                      bytes_of(NULL, 0));
    return true;
}

static void
check_set(uint32_t id)
{
    const struct copy *primary = &hosts[members[id][0]].copies[id];

    PLAIN_CHECK(&tally, rset_may_append(primary->set), "set %u", id);
    for (uint32_t i = 0; i < OWNERS; i++) {
        const struct copy *copy = &hosts[members[id][i]].copies[id];
        struct rset_info info = rset_info(copy->set);

        PLAIN_CHECK(&tally,
                    copy->key == primary->key && info.is_whole &&
                        info.commit == info.position.index &&
                        info.backlog_bytes == 0,
                    "set %u, owner %u", id, i);
    }
}

/* Every set converges, is led by its preferred owner, and falls silent. */
static void
end(void)
{
    settle();
    for (uint32_t id = 0; id < SETS; id++)
        rset_tick(hosts[members[id][0]].copies[id].set);
    settle();
    for (uint32_t id = 0; id < SETS; id++)
        check_set(id);
    PLAIN_CHECK(&tally, largest_frame <= FRAME_MAX + CHANNEL_HEAD_MAX, "size");
    for (uint32_t i = 0; i < NODES; i++) {
        rset_table_free(hosts[i].table);
        for (uint32_t to = 0; to < NODES; to++)
            byte_queue_clear(&hosts[i].links[to]);
    }
    PLAIN_CHECK(&tally, mem_live_count() == 0, "memory leaks");
}

static void
sets_share_a_frame(void)
{
    uint64_t before;

    begin(1);
    before = frames;
    PLAIN_CHECK(&tally, write_to(0, 10) && write_to(5, 10), "no primary");
    while (step(0, 1))
        continue;
    PLAIN_CHECK(&tally, frames == before + 1, "two sets took several frames");
    PLAIN_CHECK(&tally,
                hosts[1].copies[0].key != 0 && hosts[1].copies[5].key != 0,
                "an entry is missing");
    end();
}

static void
a_write_takes_two_frames_for_each_follower(void)
{
    uint64_t before;

    begin(1);
    before = frames;
    PLAIN_CHECK(&tally, write_to(0, 10), "no primary");
    settle();
    PLAIN_CHECK(&tally, frames == before + 2 * (OWNERS - 1), "more frames");
    for (uint32_t i = 0; i < OWNERS; i++) {
        struct rset_info info = rset_info(hosts[members[0][i]].copies[0].set);

        PLAIN_CHECK(&tally, info.commit == info.position.index, "owner %u", i);
    }
    end();
}

static void
a_node_has_one_backlog_budget(void)
{
    begin(1);
    set_down(1, true);
    settle();
    (void)write_to(5, 100);
    for (uint32_t i = 0; i < 600; i++) {
        PLAIN_CHECK(&tally, write_to(i % 2 ? 0 : 4, 200), "write %u", i);
        settle();
    }
    for (uint32_t i = 0; i < NODES; i++) {
        size_t bytes = 0;

        for (uint32_t id = 0; id < SETS; id++) {
            if (hosts[i].copies[id].set != NULL)
                bytes += rset_info(hosts[i].copies[id].set).backlog_bytes;
        }
        PLAIN_CHECK(&tally, bytes <= BACKLOG_MAX, "%zu bytes", bytes);
    }
    set_down(1, false);
    settle();
    PLAIN_CHECK(&tally,
                rset_info(hosts[1].copies[0].set).repairs == 1 &&
                    rset_info(hosts[1].copies[5].set).repairs == 0,
                "only the busy sets should need a repair");
    end();
}

static void
uncommitted_entries_fill_the_budget(void)
{
    begin(1);
    (void)write_to(0, BACKLOG_MAX * 2 / 3);
    PLAIN_CHECK(&tally, rset_table_trim(hosts[0].table), "full too early");
    (void)write_to(5, BACKLOG_MAX * 2 / 3);
    PLAIN_CHECK(&tally, !rset_table_trim(hosts[0].table), "not full");
    settle();
    PLAIN_CHECK(&tally, rset_table_trim(hosts[0].table), "still full");
    end();
}

/* Resets cut large entries in the middle, and one node comes and goes. */
static void
large_entries_survive_resets(void)
{
    for (uint64_t seed = 1; seed <= 20; seed++) {
        begin(seed);
        for (uint32_t i = 0; i < 5000; i++) {
            uint16_t from = (uint16_t)rng_below(&rng, NODES);
            uint16_t to = (uint16_t)rng_below(&rng, NODES);
            uint64_t dice = rng_below(&rng, 1000);

            if (dice < 50) {
                (void)write_to((uint32_t)rng_below(&rng, SETS),
                               1 + rng_below(&rng, dice < 5 ? 30000 : 50));
            } else if (dice < 70 && from != to) {
                (void)rset_table_flush(hosts[from].table, to);
                byte_queue_clear(&hosts[from].links[to]);
                rset_table_link_reset(hosts[from].table, to);
            } else if (dice == 70) {
                set_down(0, !hosts[0].is_down);
            } else {
                (void)step(from, to);
            }
        }
        set_down(0, false);
        end();
    }
}

int
main(void)
{
    PLAIN_CASE(&tally, sets_share_a_frame());
    PLAIN_CASE(&tally, a_write_takes_two_frames_for_each_follower());
    PLAIN_CASE(&tally, a_node_has_one_backlog_budget());
    PLAIN_CASE(&tally, uncommitted_entries_fill_the_budget());
    PLAIN_CASE(&tally, large_entries_survive_resets());
    return plain_end(&tally);
}
