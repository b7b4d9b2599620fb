/*
 * stream.c - the side of the primary, or of a feeder: send each follower the
 * entries that it lacks, or repair it if the backlog does not continue its
 * copy.
 */
#include "cluster/replication/log/state.h"

#include "base/timing.h"

enum { CHECK_BEHIND_BYTES = 1 << 20 }; /* of unsent entries, at most */
enum { SHORT_BYTES = 2048 }; /* a longer entry is not worth copying again */
enum { BATCH_BYTES = 8192 };
/* Added to REPAIR_PATIENCE_TICKS after an entry that omits its changes. */
enum { OVERSIZED_PATIENCE_TICKS = 100 };

static bool
needs_repair(const struct rset *set, const struct set_status *status)
{
    return status->is_repairing || status->has_declined ||
           !set_copy_continues(set, status->position);
}

/* At the primary: return true if a whole follower gets entries from a feeder.
 */
static bool
is_fed(const struct rset *set, uint32_t follower)
{
    const struct set_owner *owner = &set->owners[follower];

    return set->own->role == SET_PRIMARY && owner->is_reachable &&
           owner->stream.state == STREAM_FED && owner->status.feeder != 0 &&
           set_status_is_whole(&owner->status);
}

static bool
is_source_for(const struct rset *set, uint32_t follower)
{
    return set->own->role == SET_PRIMARY || set_feeds(set, follower);
}

/* Followers count too, so that a new primary knows of a long repair at once. */
void
set_stream_tick(struct rset *set)
{
    for (uint32_t i = 0; i < set->options.owners; i++) {
        struct set_owner *owner = &set->owners[i];

        if (set->own->role == SET_PRIMARY ? !needs_repair(set, &owner->status)
                                          : !owner->status.is_repairing) {
            owner->repair_ticks = 0;
        } else if (owner->repair_ticks < REPAIR_PATIENCE_TICKS &&
                   ++owner->repair_ticks == REPAIR_PATIENCE_TICKS) {
            set_peers_changed(set);
        }
    }
}

/* These followers all lack the same changes, so a second repair would end no
 * sooner than the first. */
void
set_stream_expect_long_repairs(struct rset *set)
{
    for (uint32_t i = 0; i < set->options.owners; i++) {
        if ((set_stream_is_following(set, i) || is_fed(set, i)) &&
            !(set->avoided >> i & 1))
            set->owners[i].repair_ticks = -OVERSIZED_PATIENCE_TICKS;
    }
}

static bool
has_long_repair(const struct set_owner *owner)
{
    return owner->status.position.tenure == 0 ||
           owner->repair_ticks == REPAIR_PATIENCE_TICKS;
}

/* Return true if `other` should be relied on for a commit before `follower` is
 * overwritten. The copy that is furthest behind is overwritten first. */
static bool
goes_before(const struct rset *set, uint32_t other, uint32_t follower)
{
    const struct set_owner *owner = &set->owners[other];
    struct position position = set->owners[follower].status.position;

    if (!owner->is_reachable || owner->status.promise != set->own->promise ||
        owner->status.may_have_lost)
        return false;
    /* Writes would be refused for as long as a commit relies on it. */
    if (other != set->options.self && owner->status.disk != RSET_DISK_FREE)
        return false;
    if (!needs_repair(set, &owner->status)) return true;
    if (has_long_repair(owner)) return false;
    if (owner->status.is_repairing) return true;
    return position_equal(owner->status.position, position)
               ? other < follower
               : position_less(owner->status.position, position);
}

/* Until an entry commits without a follower, it may have the only other whole
 * copy of an earlier one. It is overwritten only if a commit needs that. */
static bool
may_overwrite(const struct rset *set, uint32_t follower)
{
    const struct set_status *status = &set->owners[follower].status;
    uint64_t lacks = status->position.tenure == set->own->promise
                         ? status->position.index + 1
                         : set->first_index;
    uint32_t others = 0;

    if (!set_status_is_whole(status) || set->own->commit >= lacks) return true;
    for (uint32_t i = 0; i < set->options.owners; i++)
        others += i != follower && set_is_elector(set, i) &&
                  goes_before(set, i, follower);
    return others < set->options.quorum;
}

/* A feeder needs all that the copy has acknowledged. It overwrites a whole one
 * only if this tenure has committed an entry that the copy lacks. The first
 * entry has committed, or the primary would not allow feeders. */
static bool
may_fill(const struct rset *set, const struct set_status *status)
{
    return !position_less(set->own->position, set_status_claim(status)) &&
           (!set_status_is_whole(status) ||
            status->position.tenure != set->own->promise ||
            set->own->commit > status->position.index);
}

static void
begin_repair(struct rset *set, uint32_t to)
{
    struct buf records = {0};

    set->owners[to].stream = (struct set_stream){
        .state = STREAM_REPAIR,
        .round = set_peers_ask(set, to),
        .sent = set->own->position.index,
    };
    set_copy_write_records(set, &records);
    set_peers_send(set, to, SET_BODY_BEGIN, buf_bytes(&records));
    buf_deinit(&records);
    set->options.host->begin_repair(set->options.context, to);
}

/* Decide only by a status that is newer than all that was sent before. */
static void
choose(struct rset *set, uint32_t to)
{
    const struct set_status *status = &set->owners[to].status;
    struct set_stream *stream = &set->owners[to].stream;

    if (stream->state == STREAM_NONE ||

        (stream->state != STREAM_PROBING && stream->sent < set->base.index)) {
        *stream = (struct set_stream){.state = STREAM_PROBING,
                                      .round = set_peers_ask(set, to)};
    }
    if (status->echo < stream->round || status->promise != set->own->promise)
        return;
    if (stream->state == STREAM_REPAIR && !status->is_repairing)
        stream->state = STREAM_ENTRIES;
    if (stream->state != STREAM_PROBING) return;
    if (!needs_repair(set, status)) {
        stream->state = STREAM_ENTRIES;
        stream->sent = status->position.index;
    } else if (!status->is_withholding &&
               (set->own->role == SET_PRIMARY ? may_overwrite(set, to)
                                              : may_fill(set, status))) {
        begin_repair(set, to);
    }
}

static const struct byte_queue_item *
entry_after(const struct rset *set, uint64_t index)
{
    return byte_queue_at(&set->backlog, index - set->base.index);
}

/* Send the next entries that are short, and return their size. */
static NOINLINE size_t
send_batch(struct rset *set, uint32_t to, size_t budget)
{
    struct set_stream *stream = &set->owners[to].stream;
    char
        room[BATCH_BYTES + SHORT_BYTES + 2]; /* the last entry and its length */
    struct buf body = {.data = room, .room = sizeof(room)};
    size_t size = 0;

    while (stream->sent < set->own->position.index && size < budget &&
           body.used < BATCH_BYTES) {
        const struct byte_queue_item *entry = entry_after(set, stream->sent);

        if (entry->size >= SHORT_BYTES) break;
        wire_put_bytes(&body, bytes_of(entry->data, entry->size));
        size += entry->size;
        stream->sent++;
    }
    set_peers_send(set, to, SET_BODY_ENTRIES, buf_bytes(&body));
    return size;
}

static void
send_entries(struct rset *set, uint32_t to, size_t budget)
{
    struct set_stream *stream = &set->owners[to].stream;

    for (size_t size = 0;
         stream->sent < set->own->position.index && size < budget;) {
        const struct byte_queue_item *entry = entry_after(set, stream->sent);

        if (entry->size < SHORT_BYTES &&
            stream->sent + 1 < set->own->position.index) {
            size += send_batch(set, to, budget - size);
        } else {
            set_peers_send_entry(set, to, entry);
            size += entry->size;
            stream->sent++;
        }
    }
}

/* Return the one of these owners that is furthest behind. */
static uint32_t
last_of(const struct rset *set, uint32_t owners)
{
    uint32_t last = 0;

    for (uint32_t i = 1; i < set->options.owners; i++) {
        if ((owners >> i & 1) &&
            (!(owners >> last & 1) ||
             position_less(set->owners[i].status.position,
                           set->owners[last].status.position)))
            last = i;
    }
    return last;
}

/* Entries would use up the space that a follower needs for compaction. */
void
set_stream_spare(struct rset *set, uint32_t able)
{
    uint32_t full = 0;

    for (uint32_t i = 0; i < set->options.owners; i++) {
        if (i != set->options.self && set->owners[i].is_reachable &&
            set->owners[i].status.disk != RSET_DISK_FREE)
            full |= 1U << i;
    }
    while (full != 0) {
        uint32_t follower = last_of(set, full), bit = 1U << follower;
        struct set_owner *owner = &set->owners[follower];

        full &= ~bit;
        if (!set_is_elector(set, follower) ||
            set_mask_count(able & ~bit) >= set->options.quorum) {
            able &= ~bit;
            set->spared |= bit;
            owner->stream.state = STREAM_NONE;
        } else if (owner->status.disk > set->needed_disk) {
            set->needed_disk = (enum rset_disk)owner->status.disk;
        }
    }
}

/* When the feeding ends, the entries after the follower's last status can go at
 * once, since it ignores those that it has. A repair needs a fresh status. */
static NOINLINE bool
is_left_to_feeder(struct rset *set, uint32_t to)
{
    const struct set_status *status = &set->owners[to].status;
    struct set_stream *stream = &set->owners[to].stream;

    if (set->own->role != SET_PRIMARY) return false;
    if (status->feeder != 0 && status->promise == set->own->promise &&
        (set->own->may_be_fed >> to & 1)) {
        stream->state = STREAM_FED;
    } else if (stream->state == STREAM_FED) {
        bool is_known =
            status->echo >= stream->round && !needs_repair(set, status);

        stream->state = is_known ? STREAM_ENTRIES : STREAM_NONE;
        stream->sent = status->position.index;
    }
    return stream->state == STREAM_FED;
}

void
set_stream_flush(struct rset *set, uint32_t to, size_t budget)
{
    const struct set_owner *owner = &set->owners[to];

    if (set->spared >> to & 1) return;
    if (UNLIKELY(owner->status.feeder != 0 ||
                 owner->stream.state == STREAM_FED) &&
        is_left_to_feeder(set, to))
        return;
    choose(set, to);
    /* Executing writes may have been appended as a repair began. */
    if (set->owners[to].stream.state != STREAM_PROBING &&
        set->owners[to].stream.sent >= set->base.index)
        send_entries(set, to, budget);
}

bool
set_stream_is_repairing(const struct rset *set, uint32_t follower)
{
    const struct set_stream *stream = &set->owners[follower].stream;

    return is_source_for(set, follower) && stream->state == STREAM_REPAIR &&
           stream->sent >= set->base.index;
}

/* A piece travels behind every entry that it reflects. */
bool
set_stream_send(struct rset *set, uint32_t to, enum set_body kind,
                struct bytes body)
{
    if (!set_stream_is_repairing(set, to)) return false;
    send_entries(set, to, SIZE_MAX);
    set_peers_send(set, to, kind, body);
    return true;
}

bool
set_stream_is_following(const struct rset *set, uint32_t follower)
{
    const struct set_owner *owner = &set->owners[follower];

    return is_source_for(set, follower) && owner->is_reachable &&
           owner->stream.state == STREAM_ENTRIES &&
           owner->stream.sent >= set->base.index &&
           set_status_is_whole(&owner->status);
}

void
set_stream_drain(struct rset *set, uint32_t to)
{
    if (set_stream_is_following(set, to)) send_entries(set, to, SIZE_MAX);
}

static bool
takes_check(const struct rset *set, uint32_t to)
{
    const struct set_owner *owner = &set->owners[to];
    size_t behind = 0;

    if (!set_stream_is_following(set, to)) return false;
    /* Count what it has not acknowledged, since that may still be queued. */
    for (uint64_t i = max_u64(owner->status.position.index, set->base.index);
         i < set->own->position.index; i++) {
        behind += byte_queue_at(&set->backlog, i - set->base.index)->size;
        if (behind > CHECK_BEHIND_BYTES) return false;
    }
    return true;
}

/* A follower that is fed gets the one that its feeder is sent. */
bool
set_stream_send_check(struct rset *set, uint32_t to, struct bytes check)
{
    if (is_fed(set, to))
        return takes_check(set, set->owners[to].status.feeder - 1U);
    if (!takes_check(set, to)) return false;
    send_entries(set, to, SIZE_MAX);
    set_peers_send(set, to, SET_BODY_CHECK, check);
    return true;
}

bool
set_stream_repair(struct rset *set, uint32_t follower)
{
    if (set->own->role != SET_PRIMARY ||
        !(set_stream_is_following(set, follower) || is_fed(set, follower)))
        return false;
    for (uint32_t i = 0; i < set->options.owners; i++) {
        const struct set_owner *owner = &set->owners[i];

        if (owner->is_reachable &&
            (set_stream_is_repairing(set, i) ||
             (owner->stream.state == STREAM_FED && owner->status.is_repairing)))
            return false;
    }
    /* Its feeder may be wrong too. */
    set->own->may_be_fed &= (uint8_t) ~(1U << follower);
    begin_repair(set, follower);
    set->owners[follower].wrong_round = set->owners[follower].stream.round;
    return true;
}
