#include "base/err.h"
#include "cluster/replication/log/state.h"
#include "support/case.h"

static struct buf sent;
static struct rset *sender, *receiver;

static void
keep_head(void *context, uint32_t to, struct bytes head, struct bytes body)
{
    (void)context, (void)to, (void)body;
    sent.used = 0;
    wire_put_raw(&sent, head);
}

static void
ignore_save(void *context)
{
    (void)context;
}

static struct rset *
new_owner(uint32_t self, uint64_t run)
{
    static const struct rset_host host = {.save = ignore_save};

    return rset_new(&(struct rset_options){.links = {.send = keep_head},
                                           .host = &host,
                                           .owners = 3,
                                           .quorum = 2,
                                           .self = self,
                                           .run = run});
}

static int
tell(struct rset *from, struct rset *to)
{
    struct set_message message;

    set_peers_send(from, to->options.self, SET_BODY_ENTRIES, BYTES_LIT(""));
    return set_peers_receive(to, from->options.self, buf_bytes(&sent),
                             &message);
}

static bool
was_delta(void)
{
    return set_message_is_delta(buf_bytes(&sent));
}

static void
begin(void)
{
    sender = new_owner(0, 5);
    receiver = new_owner(1, 5);
    *sender->own = (struct set_status){.promise = 9,
                                       .position = {7, 1000},
                                       .synced = {5, 900},
                                       .floor = {3, 1},
                                       .commit = 500,
                                       .trimmed = 400,
                                       .lease.holders = 1};
    (void)tell(receiver, sender);
    cr_assert(tell(sender, receiver) == 1 && !was_delta());
}

static void
end(void)
{
    rset_free(sender);
    rset_free(receiver);
    buf_deinit(&sent);
}

static bool
is_same(const struct set_status *a, const struct set_status *b)
{
    struct buf left = {0}, right = {0};
    bool is_equal;

    set_message_write(&(struct set_message){.status = *a}, 3, &left);
    set_message_write(&(struct set_message){.status = *b}, 3, &right);
    is_equal = bytes_equal(buf_bytes(&left), buf_bytes(&right));
    buf_deinit(&left);
    buf_deinit(&right);
    return is_equal;
}

CASE(delta, a_change_to_any_byte_is_carried_or_declined)
{
    uint32_t carried = 0;

    begin();
    for (size_t at = 0; at < sizeof(struct set_status); at++) {
        struct set_status status = *sender->own;
        struct set_message message;

        ((uint8_t *)&status)[at] ^= 1;
        sent.used = 0;
        if (!set_delta_write(5, 2, sender->own, &status, &sent)) continue;
        cr_assert(set_delta_read(buf_bytes(&sent), sender->own, &message));
        cr_assert(is_same(&message.status, &status), "byte %zu", at);
        carried += !is_same(&status, sender->own);
    }
    cr_assert(eq(u32, carried, 6));
    end();
}

CASE(delta, is_ignored_after_a_loss_until_a_whole_status)
{
    begin();
    sender->own->commit++;
    set_peers_send(sender, 1, SET_BODY_ENTRIES, BYTES_LIT(""));
    sender->own->commit++;
    cr_assert(tell(sender, receiver) == 0 && was_delta());
    cr_assert(eq(u64, receiver->owners[0].status.commit, 500));
    sender->base = sender->own->position;
    rset_link_reset(sender, 1);
    cr_assert(tell(sender, receiver) == 1 && !was_delta());
    cr_assert(eq(u64, receiver->owners[0].status.commit, 502));
    end();
}

CASE(delta, does_not_hide_the_restart_of_a_third_owner)
{
    struct rset *third = new_owner(2, 8);

    begin();
    (void)tell(third, sender);
    (void)tell(sender, receiver);
    cr_assert(eq(u64, receiver->owners[2].run, 8));
    rset_free(third);
    end();
}

CASE(delta, does_not_hide_a_later_run_of_the_receiver)
{
    begin();
    rset_free(receiver);
    receiver = new_owner(1, 4);
    (void)tell(receiver, sender);
    (void)tell(sender, receiver);
    cr_assert(eq(u64, rset_later_run(receiver), 5));
    end();
}

CASE(delta, a_commit_beyond_the_position_is_malformed)
{
    begin();
    sender->own->commit = sender->own->position.index;
    cr_assert(tell(sender, receiver) == 1 && !was_delta());
    sender->own->commit++;
    cr_assert(tell(sender, receiver) == ERR_SYNTAX && was_delta());
    cr_assert(eq(u64, receiver->owners[0].status.commit, 1000));
    end();
}
