/*
 * election_stories.c - elections in one replica set, told by the reasons that
 * its owners give. Each story delivers the messages in a fixed order, and then
 * compares what the owners have explained, line by line.
 *
 *     election_stories [--noisy 1]
 */
#include "sim/set_world.h"

#include "support/plain.h"

/* A is the first primary. */
static struct owner *a, *b, *c;

/* Compare and discard the explanations so far. */
static void
expect(struct world *world, const char *lines)
{
    struct bytes told = buf_bytes(&world->reasons);

    if (!bytes_equal(told, bytes_str(lines)) && !world->failure[0]) {
        printf("expected:\n%sgot:\n%.*s", lines, (int)told.size, told.data);
        world_fail(world, "the owners gave other reasons");
    }
    world->reasons.used = 0;
}

static void
suspect(struct owner *owner, const struct owner *other)
{
    owner->hears[other->id] = false;
    rset_reachable(owner->set, other->id, false);
}

static void
converse(struct owner *first, struct owner *second)
{
    for (int i = 0; i < 4; i++) {
        world_tell(first, second);
        world_tell(second, first);
    }
}

static void
append_at(struct owner *owner)
{
    const struct bytes none = bytes_of(NULL, 0);

    (void)rset_append(owner->set, NULL, none, none, none);
}

/* B stands, because both followers have lost A. */
static void
let_b_stand(struct world *world)
{
    suspect(c, a);
    world_tell(c, b);
    suspect(b, a);
    expect(world, "B stands: enough owners have no primary\n");
}

static void
a_silent_primary_is_replaced(struct world *world)
{
    let_b_stand(world);
    converse(b, c);
    world_tell(b, a);
    expect(world, "C votes for B: it has no primary\n"
                  "B leads: a quorum has voted for it\n"
                  "A steps down for B: there is a later tenure\n"
                  "A follows B: that primary has a later tenure\n");
}

static void
an_owner_that_hears_its_primary_again_refuses_once(struct world *world)
{
    let_b_stand(world);
    rset_reachable(c->set, a->id, c->hears[a->id] = true);
    world_tell(b, c);
    rset_prefer(c->set, RSET_ANY);
    world_tell(c, b);
    expect(world, "C refuses B: it has a primary\n"
                  "B steps down: it cannot win\n");
}

static void
an_owner_that_is_ahead_gives_no_vote(struct world *world)
{
    let_b_stand(world);
    append_at(a);
    world_tell(a, c);
    world_tell(b, c);
    world_tell(c, b);
    expect(world,
           "C promises without a vote to B: it is ahead of the candidate\n"
           "B steps down: it cannot win\n");
}

static void
the_rival_with_the_lower_tenure_yields(struct world *world)
{
    c->last_tenure += 1000;
    owner_damage(a);
    world_tell(a, b);
    world_tell(a, c);
    converse(b, c);
    expect(world, "A steps down: it has lost a key\n"
                  "B stands: enough owners have no primary\n"
                  "C stands: enough owners have no primary\n"
                  "C refuses B: it has promised a later tenure\n"
                  "B steps down for C: there is a later tenure\n"
                  "B votes for C: it has no primary\n"
                  "C leads: a quorum has voted for it\n");
}

static void
a_stopping_primary_hands_over(struct world *world)
{
    rset_stop(a->set);
    converse(a, b);
    expect(world, "A steps down for B: it is stopping\n"
                  "B stands: enough owners have no primary\n"
                  "A votes for B: it has no primary\n"
                  "B leads: a quorum has voted for it\n");
    rset_resume(a->set);
}

static void
a_first_choice_takes_over(struct world *world)
{
    rset_prefer(c->set, RSET_FIRST_CHOICE);
    converse(c, a);
    expect(world,
           "A steps down for C: an owner of a higher priority has caught up\n"
           "C stands: enough owners have no primary\n"
           "A votes for C: it has no primary\n"
           "C leads: a quorum has voted for it\n");
}

static void
a_primary_that_loses_a_key_still_votes(struct world *world)
{
    owner_damage(a);
    converse(a, b);
    expect(world, "A steps down: it has lost a key\n"
                  "B stands: enough owners have no primary\n"
                  "A votes for B: it has no primary\n"
                  "B leads: a quorum has voted for it\n");
}

static void
the_best_copy_leads_after_two_losses(struct world *world)
{
    owner_stop(a, RESTART_EMPTY);
    owner_stop(b, RESTART_EMPTY);
    owner_start(a);
    owner_start(b);
    world_hold(world, a->id, b->id, true);
    world_hold(world, b->id, c->id, true);
    world_settle(world);
    expect(world, "");
    world_hold(world, b->id, c->id, false);
    rset_reachable(b->set, c->id, b->hears[c->id] = true);
    rset_reachable(c->set, b->id, c->hears[b->id] = true);
    converse(b, c);
    converse(a, c);
    converse(b, c);
    expect(world,
           "C stands: enough owners have no primary\n"
           "B promises without a vote to C: it may have lost entries\n"
           "A promises without a vote to C: it may have lost entries\n"
           "C leads: all owners have answered, and none has a better copy\n");
    world_hold(world, a->id, b->id, false);
}

static void
run(struct plain *tally, const char *name, void (*tell)(struct world *world),
    bool is_noisy)
{
    const struct rset_options options = {
        .owners = 3, .quorum = 2, .backlog_max = 4096, .replies_max = 4096};
    struct world *world = world_new(1, &options);
    uint64_t failed = tally->failed;

    a = &world->nodes[0], b = &world->nodes[1], c = &world->nodes[2];
    world->is_noisy = is_noisy;
    FOR_NODES(world, owner)
        owner_start(owner);
    rset_reachable(a->set, b->id, a->hears[b->id] = true);
    converse(a, b);
    world_settle(world);
    ASSERT(world_primary(world) == a);
    world->reasons.used = 0;
    tell(world);
    world_settle(world);
    check_converged(world);
    PLAIN_CHECK(tally, !world->failure[0], "%s: %s", name, world->failure);
    plain_report(tally, failed, name);
    world_free(world);
}

int
main(int argc, char **argv)
{
    bool is_noisy = plain_option(argc, argv, "--noisy", 0) != 0;
    struct plain tally = {0};

#define RUN(story) run(&tally, #story, story, is_noisy)
    RUN(a_silent_primary_is_replaced);
    RUN(an_owner_that_hears_its_primary_again_refuses_once);
    RUN(an_owner_that_is_ahead_gives_no_vote);
    RUN(the_rival_with_the_lower_tenure_yields);
    RUN(a_stopping_primary_hands_over);
    RUN(a_first_choice_takes_over);
    RUN(a_primary_that_loses_a_key_still_votes);
    RUN(the_best_copy_leads_after_two_losses);
    return plain_end(&tally);
}
