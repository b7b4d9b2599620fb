/*
 * set_stories.c - histories of one replica set that random faults seldom make.
 * The seed varies the order of all steps that a story leaves open.
 *
 *     set_stories [--seed N] [--count N] [--noisy 1]
 */
#include "sim/set_world.h"

#include "support/plain.h"

enum { DEFAULT_SEEDS = 20, STEPS_MAX = 100000 };

#define EXPECT(world, condition)                                               \
    ((condition) ? (void)0                                                     \
                 : world_fail(world, "line %d: %s", __LINE__, #condition))

/* The owners, starting with the first primary. */
static struct owner *a, *b, *c, *d, *e, *f;

static void
write_at(struct owner *owner)
{
    struct world *world = owner->world;
    uint64_t before = world->totals.writes;

    for (int i = 0; i < 5; i++)
        client_write(owner);
    world_settle(world);
    EXPECT(world,
           world->totals.writes >= before + 5 && !client_is_waiting(owner));
}

static struct rset_ticket
append_at(struct owner *owner)
{
    return rset_append(owner->set, NULL, bytes_of(NULL, 0), bytes_of(NULL, 0),
                       bytes_of(NULL, 0));
}

static void
restart(struct owner *owner, enum restart how)
{
    owner_stop(owner, how);
    owner_start(owner);
}

static void
lose_messages(const struct owner *from, const struct owner *to)
{
    world_reset_link(from->world, from->id, to->id);
    byte_queue_clear(&from->world->links[from->id][to->id].stale);
}

static void
suspect(struct owner *owner, const struct owner *other)
{
    owner->hears[other->id] = false;
    rset_reachable(owner->set, other->id, false);
}

static bool
is_primary(const struct owner *owner)
{
    return rset_info(owner->set).primary == owner->id;
}

/* Run until A has begun to repair `owner`, but has sent it no key. */
static void
run_until_repairing(struct owner *owner)
{
    a->is_comparison_paused = true;
    for (int i = 0; i < STEPS_MAX && !rset_info(owner->set).is_repairing; i++)
        world_step(a->world);
    EXPECT(a->world, rset_info(owner->set).is_repairing);
}

static void
no_election_by_an_empty_copy(struct world *world)
{
    world_isolate(world, c->id, true);
    write_at(a);
    world_isolate(world, a->id, true);
    restart(b, RESTART_EMPTY);
    world_hold(world, b->id, c->id, false);
    world_settle(world);
    EXPECT(world, world_primary(world) == NULL);
}

/* Nothing in B's own files shows that they are old. */
static void
no_election_by_a_restored_copy(struct world *world)
{
    struct byte_queue copy = {0};

    for (size_t i = 0; i < b->disk.count; i++) {
        byte_queue_push(&copy, byte_queue_at(&b->disk, i)->tag,
                        byte_queue_get(&b->disk, i), bytes_of(NULL, 0));
    }
    restart(b, RESTART_CRASH);
    world_settle(world);
    world_isolate(world, c->id, true);
    write_at(a);
    world_isolate(world, a->id, true);
    owner_stop(b, RESTART_CRASH);
    byte_queue_clear(&b->disk);
    b->disk = copy;
    world->has_lost_any = true;
    owner_start(b);
    world_hold(world, b->id, c->id, false);
    world_settle(world);
    EXPECT(world, world_primary(world) == NULL);
    EXPECT(world, rset_info(b->set).is_restored);
}

static void
no_recovery_from_a_replaced_primary(struct world *world)
{
    a->is_detector_slow = true;
    world_isolate(world, a->id, true);
    write_at(c);
    world_isolate(world, c->id, true);
    restart(b, RESTART_EMPTY);
    lose_messages(b, a);
    world_hold(world, a->id, b->id, false);
    client_write(a);
    world_settle(world);
    EXPECT(world, is_primary(a));
    EXPECT(world, !rset_info(b->set).is_whole && client_is_waiting(a));
}

/* C votes for B, restarts empty, and helps A to commit. D helps C to recover,
 * and votes for B only afterwards. */
static void
no_election_by_a_forgotten_vote(struct world *world)
{
    suspect(c, a);
    suspect(d, a);
    world_tell(c, b);
    world_tell(d, b);
    suspect(b, a);
    world_tell(b, c);
    world_tell(c, b);
    EXPECT(world, rset_info(c->set).tenure > rset_info(a->set).tenure);
    b->is_detector_slow = true;
    world_isolate(world, b->id, true);
    restart(c, RESTART_EMPTY);
    world_settle(world);
    EXPECT(world, rset_info(c->set).is_whole && rset_info(e->set).is_whole);

    world_isolate(world, d->id, true);
    write_at(a);
    lose_messages(d, b);
    world_hold(world, b->id, d->id, false);
    world_tell(b, d);
    world_settle(world);
    EXPECT(world, rset_info(d->set).tenure == rset_info(b->set).tenure);
    EXPECT(world, !is_primary(b));
}

static void
one_bad_link_causes_no_election(struct world *world)
{
    uint64_t tenures = world->totals.tenures;

    world_hold(world, a->id, c->id, true);
    write_at(b);
    EXPECT(world, is_primary(a) && world->totals.tenures == tenures);
}

/* After a restart, A has one entry more than B, and no backlog. C is behind. */
static void
put_a_ahead(struct world *world)
{
    world_isolate(world, c->id, true);
    write_at(a);
    (void)append_at(a);
    restart(a, RESTART_CRASH);
    lose_messages(a, c);
}

static void
the_last_other_copy_is_overwritten_last(struct world *world)
{
    uint64_t repairs = rset_info(b->set).repairs;

    put_a_ahead(world);
    world_hold(world, a->id, c->id, false);
    world_hold(world, a->id, b->id, true);
    run_until_repairing(c);
    world_hold(world, a->id, b->id, false);
    world_settle(world);
    EXPECT(world, is_primary(a) && rset_info(b->set).repairs == repairs);
    a->is_comparison_paused = false;
}

/* Two copies commit without a tick, because an empty one takes long to fill. */
static void
no_commit_waits_for_a_refill(struct world *world)
{
    world->slow = 1U << c->id;
    rset_stop(c->set);
    world_settle(world);
    restart(c, RESTART_ORDERLY);
    world_settle(world);
    (void)append_at(a);
    restart(a, RESTART_CRASH);
    write_at(b);
    EXPECT(world, rset_info(c->set).is_repairing);
}

/* C's position says nothing about the length of its repair. */
static void
no_commit_waits_for_an_old_repair(struct world *world)
{
    world->slow = 1U << c->id;
    owner_damage(c);
    world_tick(world, 10);
    world_isolate(world, a->id, true);
    (void)append_at(a);
    world_settle(world);
    EXPECT(world, is_primary(b));
    world_isolate(world, a->id, false);
    write_at(b);
    EXPECT(world, rset_info(c->set).is_repairing);
}

static void
a_commit_waits_briefly_for_a_new_repair(struct world *world)
{
    world->slow = 1U << c->id;
    put_a_ahead(world);
    world_hold(world, a->id, c->id, false);
    world_hold(world, a->id, b->id, true);
    world_settle(world);
    world_hold(world, a->id, b->id, false);
    client_write(b);
    world_tick(world, 2);
    EXPECT(world, rset_info(b->set).is_whole && client_is_waiting(b));
    world_tick(world, 2);
    EXPECT(world, rset_info(c->set).is_repairing && !client_is_waiting(b));
}

/* A has an entry that lost the election. C needs no repair, but its full disk
 * stores nothing of the new tenure. */
static void
no_repair_waits_for_a_full_follower(struct world *world)
{
    world_isolate(world, a->id, true);
    (void)append_at(a);
    rset_note_disk(c->set, RSET_DISK_FULL);
    rset_prefer(b->set, RSET_FIRST_CHOICE);
    for (int i = 0; i < STEPS_MAX && !is_primary(b); i++)
        world_step(world);
    b->is_detector_slow = c->is_detector_slow = true;
    world->links[c->id][b->id].is_held = true;
    lose_messages(a, b);
    world_hold(world, a->id, b->id, false);
    write_at(b);
    EXPECT(world, is_primary(b) && rset_needed_disk(b->set) == RSET_DISK_FREE);
    rset_note_disk(c->set, RSET_DISK_FREE);
}

/* If A failed now, the whole follower would go on without any of the write. */
static void
an_oversized_write_overwrites_one_follower_at_a_time(struct world *world)
{
    struct rset_ticket ticket = append_at(a);

    world->slow = 1U << b->id | 1U << c->id;
    rset_drop_backlog(a->set);
    world_tick(world, 50);
    EXPECT(world, rset_info(b->set).is_whole != rset_info(c->set).is_whole);
    world->slow = 1U << (rset_info(b->set).is_whole ? c : b)->id;
    world_tick(world, 60);
    EXPECT(world, rset_outcome(a->set, ticket, 2) == RSET_COMMITTED);
}

static void
writes_survive_in_a_copy_under_repair(struct world *world)
{
    put_a_ahead(world);
    client_write(b);
    run_until_repairing(b);
    a->is_comparison_paused = false;
    (void)owner_compare_key(a, b->id);
    world_tell(a, b);
    restart(a, RESTART_EMPTY);
    world_settle(world);
    EXPECT(world, world_primary(world) == NULL);
    world_isolate(world, c->id, false);
    world_settle(world);
    EXPECT(world, is_primary(b) && rset_info(b->set).mixed_tenure != 0);
}

static void
a_larger_write_quorum_waits(struct world *world)
{
    struct rset_ticket ticket;

    world_isolate(world, c->id, true);
    ticket = append_at(a);
    EXPECT(world, rset_outcome(a->set, ticket, 2) == RSET_PENDING);
    world_settle(world);
    EXPECT(world, rset_outcome(a->set, ticket, 2) == RSET_COMMITTED);
    EXPECT(world, rset_outcome(a->set, ticket, 3) == RSET_PENDING);
    world_isolate(world, c->id, false);
    world_settle(world);
    EXPECT(world, rset_outcome(a->set, ticket, 3) == RSET_COMMITTED);
}

static void
a_write_takes_one_round_trip(struct world *world)
{
    uint64_t messages = world->totals.messages;
    struct rset_ticket ticket = append_at(a);

    world_tell(a, b);
    EXPECT(world, rset_info(b->set).commit == ticket.index);
    world_tell(b, c);
    world_tell(b, a);
    EXPECT(world, rset_outcome(a->set, ticket, 2) == RSET_COMMITTED);
    EXPECT(world, world->totals.messages == messages + 2);
}

static void
an_entry_counts_only_after_its_sync(struct world *world)
{
    struct rset_ticket ticket;

    FOR_NODES(world, owner)
        rset_wait_for_sync(owner->set, true);
    ticket = append_at(a);
    world_tell(a, b);
    (void)owner_sync(b);
    world_tell(b, a);
    EXPECT(world, rset_outcome(a->set, ticket, 2) == RSET_PENDING);
    (void)owner_sync(a);
    EXPECT(world, rset_outcome(a->set, ticket, 2) == RSET_COMMITTED);
}

/* A sends the end of the repair before it hears of the loss. */
static void
a_repair_does_not_end_after_a_lost_piece(struct world *world)
{
    write_at(a);
    restart(c, RESTART_EMPTY);
    run_until_repairing(c);
    a->is_comparison_paused = false;
    (void)owner_compare_key(a, c->id);
    lose_messages(a, c);
    while (owner_compare_key(a, c->id))
        continue;
    world_tell(a, c);
    EXPECT(world, rset_info(c->set).is_repairing);
}

static void
an_overdue_read_asks_every_owner(struct world *world)
{
    struct rset_read read = rset_begin_read(b->set, 2);
    struct rset_ticket ticket;

    EXPECT(world, !rset_poll_read(b->set, &read, &ticket));
    read.is_overdue = true;
    EXPECT(world, !rset_poll_read(b->set, &read, &ticket));
    world_tell(b, c);
    world_tell(c, b);
    EXPECT(world, rset_poll_read(b->set, &read, &ticket));
}

static void
the_uncommitted_tail_has_a_limit(struct world *world)
{
    for (int i = 0; i < STEPS_MAX && rset_may_append(a->set); i++)
        (void)append_at(a);
    EXPECT(world,
           rset_info(a->set).backlog_bytes < world->options.backlog_max + 100);
    world_settle(world);
    EXPECT(world, rset_may_append(a->set) && world->totals.repairs == 0);
}

static void
an_orderly_stop_hands_over(struct world *world)
{
    struct rset_ticket ticket = append_at(a);

    rset_stop(a->set);
    EXPECT(world, !rset_may_append(a->set) && !rset_may_stop(a->set));
    world_settle(world);
    EXPECT(world, rset_may_stop(a->set) && (is_primary(b) || is_primary(c)));
    EXPECT(world, rset_outcome(a->set, ticket, 2) == RSET_COMMITTED);
    restart(a, RESTART_ORDERLY);
}

/* If B won, C would be behind again, and the handover could repeat for ever. */
static void
a_handover_has_no_rival_that_missed_the_news(struct world *world)
{
    uint64_t tenures = world->totals.tenures;

    rset_prefer(c->set, RSET_FIRST_CHOICE);
    for (int i = 0; i < 3; i++) {
        world_tell(c, a);
        world_tell(a, c);
        if (!is_primary(a)) break;
    }
    EXPECT(world, !is_primary(a));
    world_tell(a, b);
    world_tell(b, a);
    world_tell(a, b);
    EXPECT(world, !is_primary(b));
    world_settle(world);
    EXPECT(world, is_primary(c) && world->totals.tenures == tenures + 1);
}

/* C wants to lead, but its entries are queued on a narrow link. */
static void
writes_do_not_pause_for_an_owner_far_behind(struct world *world)
{
    a->is_detector_slow = c->is_detector_slow = true;
    world->links[a->id][c->id].is_held = true;
    write_at(a);
    rset_prefer(c->set, RSET_FIRST_CHOICE);
    world_settle(world);
    EXPECT(world, is_primary(a) && !rset_may_append(a->set));
    world_tick(world, 6);
    EXPECT(world, rset_may_append(a->set));
    write_at(a);
    rset_avoid(a->set, 1U << a->id); /* on probation, it must hand over */
    EXPECT(world, !rset_may_append(a->set));
    rset_avoid(a->set, 0);
    world_hold(world, a->id, c->id, false);
    world_settle(world);
    EXPECT(world, is_primary(c));
}

/* C has the last entry, but nobody has synced it. */
static void
a_planned_handover_leaves_no_write_in_doubt(struct world *world)
{
    FOR_NODES(world, owner)
        rset_wait_for_sync(owner->set, true);
    (void)append_at(a);
    world_tell(a, c);
    rset_prefer(c->set, RSET_FIRST_CHOICE);
    world_tell(c, a);
    EXPECT(world, is_primary(a) && !rset_may_append(a->set));
    world_settle(world);
    EXPECT(world, is_primary(c));
}

static void
an_orderly_stop_leaves_no_write_in_doubt(struct world *world)
{
    FOR_NODES(world, owner)
        rset_wait_for_sync(owner->set, true);
    (void)append_at(a);
    rset_avoid(a->set, 1U << a->id);
    rset_stop(a->set);
    world_tell(a, c);
    world_tell(c, a);
    EXPECT(world, is_primary(a) && !rset_may_append(a->set));
    world_settle(world);
    EXPECT(world, !is_primary(a));
}

/* A is on probation, and hands over to whichever wins. C has the later
 * tenure, but is one entry behind, and its request for A's vote is stuck. */
static void
no_election_waits_for_an_avoided_vote(struct world *world)
{
    c->last_tenure += 1000;
    FOR_NODES(world, owner) {
        owner->is_detector_slow = true;
        if (owner == a) continue;
        rset_avoid(owner->set, 1U << a->id);
        rset_prefer(owner->set, RSET_PREFERRED);
    }
    world_tell(b, a);
    world_tell(a, c);
    for (int i = 0; i < 3 && !is_primary(b); i++) {
        world_tell(a, b);
        if (!is_primary(b)) world_tell(b, a);
    }
    EXPECT(world, is_primary(b));
    EXPECT(world, rset_info(c->set).tenure > rset_info(b->set).tenure);
    world_isolate(world, a->id, true);
    write_at(c);
}

static void
two_owners_stop_at_once(struct world *world)
{
    world_isolate(world, c->id, true);
    write_at(a);
    rset_stop(a->set);
    rset_stop(b->set);
    EXPECT(world, !rset_may_stop(a->set) && !rset_may_stop(b->set));
    world_settle(world);
    EXPECT(world, !rset_may_stop(a->set) && !rset_may_stop(b->set));
    world_isolate(world, c->id, false);
    world_settle(world);
    EXPECT(world, rset_may_stop(a->set) && rset_may_stop(b->set));
    restart(a, RESTART_ORDERLY);
    restart(b, RESTART_ORDERLY);
}

static void
damaged_copies_outrank_an_old_one(struct world *world)
{
    struct keys keys;
    uint32_t kept = 0;

    world_isolate(world, c->id, true);
    world->has_journal = true;
    write_at(a);
    write_at(a);
    keys = a->keys;
    restart(a, RESTART_DAMAGED);
    restart(b, RESTART_DAMAGED);
    lose_messages(a, c);
    world_isolate(world, c->id, false);
    world_settle(world);
    for (uint32_t key = 0; key < KEYS; key++)
        kept += c->keys.version[key] == keys.version[key];
    EXPECT(world, kept >= KEYS - 1 && rset_info(c->set).mixed_tenure != 0);
}

static void
a_damaged_primary_leaves_its_last_entry_to_a_follower(struct world *world)
{
    world_isolate(world, c->id, true);
    write_at(a);
    (void)append_at(a);
    owner_damage(a);
    write_at(b);
}

/* Another set may already continue from the seal. */
static void
a_mixed_copy_keeps_its_seal(struct world *world)
{
    struct position seal;

    world_isolate(world, c->id, true);
    rset_seal(a->set);
    world_settle(world);
    seal = rset_info(a->set).seal;
    restart(a, RESTART_DAMAGED);
    restart(b, RESTART_DAMAGED);
    lose_messages(a, c);
    world_isolate(world, c->id, false);
    world_settle(world);
    EXPECT(world, rset_info(c->set).mixed_tenure != 0);
    EXPECT(world, position_equal(rset_info(c->set).seal, seal));
}

/* Two of four owners can commit, but cannot elect. */
static void
a_primary_outlasts_a_suspicion(struct world *world)
{
    world_isolate(world, c->id, true);
    world_isolate(world, d->id, true);
    write_at(b);
    suspect(a, b);
    EXPECT(world, !rset_may_append(a->set));
    write_at(b);
}

static void
a_forked_copy_is_repaired_only_after_its_delivery(struct world *world)
{
    uint64_t repairs;

    write_at(a);
    rset_fork(c->set);
    repairs = rset_info(c->set).repairs;
    for (int i = 0; i < 1000; i++)
        world_step(world);
    EXPECT(world, rset_info(c->set).repairs == repairs);
    EXPECT(world, !rset_info(c->set).is_whole);
    rset_withhold(c->set, true, rset_info(a->set).tenure);
    write_at(a);
    EXPECT(world, rset_info(c->set).is_whole);
}

/* A reaches B, which cannot recover, and C. C, D and E are a quorum. */
static void
a_primary_that_cannot_commit_is_replaced(struct world *world)
{
    world_isolate(world, a->id, true);
    world_isolate(world, b->id, true);
    world_hold(world, a->id, b->id, false);
    world_hold(world, a->id, c->id, false);
    restart(b, RESTART_EMPTY);
    write_at(c);
}

static void
a_run_that_goes_back_is_reported(struct world *world)
{
    uint64_t run;

    restart(b, RESTART_CRASH);
    world_settle(world);
    run = b->run;
    b->run = 0;
    restart(b, RESTART_EMPTY);
    world_settle(world);
    EXPECT(world, rset_info(b->set).later_run == run);
    b->run = run;
    restart(b, RESTART_CRASH);
}

/* ---- Two data centres: A, C and E are in one, and B, D and F in the other
 * ---- */

static struct owner *
feeder_of(const struct owner *owner)
{
    uint32_t feeder = rset_feeder(owner->set).owner;

    return feeder != RSET_NO_OWNER ? &owner->world->nodes[feeder] : NULL;
}

/* Rename the distant owners, so that B feeds D and F. */
static void
find_feeder(struct world *world)
{
    struct owner *first = b;

    if (feeder_of(b) != NULL) {
        b = feeder_of(b);
        *(b == d ? &d : &f) = first;
    }
    EXPECT(world, feeder_of(d) == b && feeder_of(f) == b);
    EXPECT(world, feeder_of(c) == NULL && feeder_of(e) == NULL);
}

static void
write_beyond_backlog(void)
{
    for (int i = 0; i < 20; i++)
        write_at(a);
    world_tick(a->world, 1);
}

static void
an_entry_crosses_once(struct world *world)
{
    enum { BYTES = 1000 };
    static const char notes[BYTES];

    find_feeder(world);
    world->totals.distant_bytes = 0;
    (void)rset_append(a->set, NULL, bytes_of(NULL, 0), bytes_of(NULL, 0),
                      bytes_of(notes, BYTES));
    world_settle(world);
    EXPECT(world, world->totals.distant_bytes / BYTES == 1);
    EXPECT(world, rset_info(f->set).commit == rset_last_index(a->set));
}

static void
a_neighbour_refills_an_empty_copy(struct world *world)
{
    find_feeder(world);
    write_beyond_backlog();
    owner_stop(b, RESTART_EMPTY);
    world_settle(world);
    a->is_comparison_paused = true;
    owner_start(b);
    world_settle(world);
    EXPECT(world, rset_info(b->set).is_whole && world->totals.fed_repairs > 0);
    a->is_comparison_paused = false;
}

static void
empty_copies_wait_for_the_first(struct world *world)
{
    struct owner *distant[] = {b, d, f};
    uint32_t waiting = 0;

    write_beyond_backlog();
    a->is_comparison_paused = true;
    for (uint32_t i = 0; i < ARRAY_LEN(distant); i++)
        restart(distant[i], RESTART_EMPTY);
    world_tick(world, 60);
    for (uint32_t i = 0; i < ARRAY_LEN(distant); i++)
        waiting += feeder_of(distant[i]) != NULL;
    EXPECT(world, waiting == 2);
    a->is_comparison_paused = false;
    world_settle(world);
    EXPECT(world, world->totals.fed_repairs >= 2);
}

/* Only A and D have a write when D stops without its keys. Filled by B, D would
 * go back to B's keys and position, and so forget its acknowledgement. */
static void
a_feeder_needs_all_that_the_copy_acknowledged(struct world *world)
{
    uint64_t acknowledged;

    find_feeder(world);
    write_beyond_backlog();
    world_isolate(world, c->id, true);
    world_isolate(world, e->id, true);
    world_isolate(world, f->id, true);
    b->is_detector_slow = true;
    world_isolate(world, b->id, true);
    write_at(a);
    acknowledged = rset_last_index(d->set);
    EXPECT(world, acknowledged > rset_last_index(b->set));

    world_hold(world, b->id, d->id, false);
    world_hold(world, c->id, a->id, false);
    a->is_comparison_paused = true;
    owner_damage(d);
    world_settle(world);
    EXPECT(world, feeder_of(d) == b && world->totals.fed_repairs == 0);
    EXPECT(world, rset_last_index(d->set) == acknowledged);
    a->is_comparison_paused = false;
}

/* B has missed writes that A has begun to bring to D, and then meets D. */
static void
a_feeder_takes_back_no_part_of_a_repair(struct world *world)
{
    find_feeder(world);
    write_beyond_backlog();
    world_isolate(world, f->id, true);
    b->is_detector_slow = true;
    world_isolate(world, b->id, true);
    write_at(a);
    restart(d, RESTART_EMPTY);
    run_until_repairing(d);
    world_hold(world, b->id, d->id, false);
    world_settle(world);
    EXPECT(world, feeder_of(d) == NULL && world->totals.fed_repairs == 0);
    a->is_comparison_paused = false;
}

/* The feeder's entries overtake the start of the primary's repair. */
static void
a_repair_never_begins_behind_the_copy(struct world *world)
{
    find_feeder(world);
    d->is_detector_slow = a->is_detector_slow = true;
    world_hold(world, a->id, d->id, true);
    EXPECT(world, rset_repair(a->set, d->id));
    a->is_comparison_paused = true;
    write_at(a);
    world_hold(world, a->id, d->id, false);
    world_settle(world);
    EXPECT(world, rset_info(d->set).is_whole);
    a->is_comparison_paused = false;
}

static void
the_primary_repairs_a_wrong_copy(struct world *world)
{
    find_feeder(world);
    EXPECT(world, rset_repair(a->set, d->id));
    world_settle(world);
    EXPECT(world, world->totals.repairs == 1 && world->totals.fed_repairs == 0);
    find_feeder(world);
}

static void
the_primary_repairs_a_forked_copy(struct world *world)
{
    find_feeder(world);
    rset_fork(d->set);
    world_settle(world);
    rset_withhold(d->set, true, rset_info(a->set).tenure);
    world_settle(world);
    EXPECT(world, rset_info(d->set).is_whole && world->totals.fed_repairs == 0);
    rset_withhold(d->set, false, 0);
}

struct story {
    const char *name;
    void (*tell)(struct world *world);
    uint32_t owners, quorum, sites;
};

#define STORY(name, owners, quorum)                                            \
    {                                                                          \
#name, name, owners, quorum, 1                                         \
    }
#define SITES_STORY(name)                                                      \
    {                                                                          \
#name, name, 6, 2, 2                                                   \
    }

static const struct story stories[] = {
    STORY(no_election_by_an_empty_copy, 3, 2),
    STORY(no_election_by_a_restored_copy, 3, 2),
    STORY(no_recovery_from_a_replaced_primary, 3, 2),
    STORY(no_election_by_a_forgotten_vote, 5, 3),
    STORY(one_bad_link_causes_no_election, 3, 2),
    STORY(the_last_other_copy_is_overwritten_last, 3, 2),
    STORY(no_commit_waits_for_a_refill, 3, 2),
    STORY(no_commit_waits_for_an_old_repair, 3, 2),
    STORY(a_commit_waits_briefly_for_a_new_repair, 3, 2),
    STORY(no_repair_waits_for_a_full_follower, 3, 2),
    STORY(an_oversized_write_overwrites_one_follower_at_a_time, 3, 2),
    STORY(writes_survive_in_a_copy_under_repair, 3, 2),
    STORY(a_larger_write_quorum_waits, 3, 2),
    STORY(a_write_takes_one_round_trip, 3, 2),
    STORY(an_entry_counts_only_after_its_sync, 3, 2),
    STORY(a_repair_does_not_end_after_a_lost_piece, 3, 2),
    STORY(an_overdue_read_asks_every_owner, 3, 2),
    STORY(the_uncommitted_tail_has_a_limit, 3, 2),
    STORY(an_orderly_stop_hands_over, 3, 2),
    STORY(a_handover_has_no_rival_that_missed_the_news, 3, 2),
    STORY(writes_do_not_pause_for_an_owner_far_behind, 3, 2),
    STORY(a_planned_handover_leaves_no_write_in_doubt, 3, 2),
    STORY(an_orderly_stop_leaves_no_write_in_doubt, 3, 2),
    STORY(no_election_waits_for_an_avoided_vote, 3, 2),
    STORY(two_owners_stop_at_once, 3, 2),
    STORY(damaged_copies_outrank_an_old_one, 3, 2),
    STORY(a_damaged_primary_leaves_its_last_entry_to_a_follower, 3, 2),
    STORY(a_mixed_copy_keeps_its_seal, 3, 2),
    STORY(a_primary_outlasts_a_suspicion, 4, 2),
    STORY(a_primary_that_cannot_commit_is_replaced, 5, 3),
    STORY(a_forked_copy_is_repaired_only_after_its_delivery, 3, 2),
    STORY(a_run_that_goes_back_is_reported, 3, 2),
    SITES_STORY(an_entry_crosses_once),
    SITES_STORY(a_neighbour_refills_an_empty_copy),
    SITES_STORY(empty_copies_wait_for_the_first),
    SITES_STORY(a_feeder_needs_all_that_the_copy_acknowledged),
    SITES_STORY(a_feeder_takes_back_no_part_of_a_repair),
    SITES_STORY(a_repair_never_begins_behind_the_copy),
    SITES_STORY(the_primary_repairs_a_wrong_copy),
    SITES_STORY(the_primary_repairs_a_forked_copy),
};

static void
run(struct plain *tally, const struct story *story, uint64_t seed,
    bool is_noisy)
{
    struct rset_options options = {.owners = story->owners,
                                   .quorum = story->quorum,
                                   .backlog_max = 4096,
                                   .replies_max = 4096};
    struct world *world = world_new(seed, &options);
    struct owner **cast[] = {&a, &b, &c, &d, &e, &f};

    world->sites = story->sites;
    world->is_noisy = is_noisy;
    FOR_NODES(world, owner)
        owner_start(owner);
    write_at(world->nodes);
    for (uint32_t i = 0; i < ARRAY_LEN(cast); i++)
        *cast[i] =
            &world->nodes[(world_primary(world)->id + i) % story->owners];
    world->totals.repairs = world->totals.fed_repairs = 0;
    story->tell(world);
    world->slow = 0;
    FOR_NODES(world, owner) {
        owner->is_detector_slow = false;
        world_isolate(world, owner->id, false);
    }
    if (rset_info(c->set).seal.index == 0) write_at(c);
    check_converged(world);
    PLAIN_CHECK(tally, !world->failure[0],
                "%s\n  %s\nreplay: tests/sim/set_stories --seed %llu --count 1",
                story->name, world->failure, (unsigned long long)seed);
    world_free(world);
}

int
main(int argc, char **argv)
{
    uint64_t first = plain_option(argc, argv, "--seed", 1);
    uint64_t count = plain_option(argc, argv, "--count", DEFAULT_SEEDS);
    bool is_noisy = plain_option(argc, argv, "--noisy", 0) != 0;
    struct plain tally = {0};

    for (size_t i = 0; i < ARRAY_LEN(stories); i++) {
        uint64_t failed = tally.failed;

        for (uint64_t seed = first;
             seed < first + count && tally.failed == failed; seed++)
            run(&tally, &stories[i], seed, is_noisy);
        plain_report(&tally, failed, stories[i].name);
    }
    return plain_end(&tally);
}
