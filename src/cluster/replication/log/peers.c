/*
 * peers.c - tell the other owners our status, and keep theirs.
 */
#include "cluster/replication/log/state.h"

#include "base/err.h"

uint32_t
set_peers_leader(const struct rset *set)
{
    if (set->own->role != SET_FOLLOWER) return set->options.self;
    for (uint32_t i = 0; i < set->options.owners; i++) {
        const struct set_owner *owner = &set->owners[i];

        if (owner->is_reachable && owner->status.role != SET_FOLLOWER &&
            owner->status.promise == set->own->promise)
            return i;
    }
    return RSET_NO_OWNER;
}

uint64_t
set_peers_ask(struct rset *set, uint32_t owner)
{
    set->owners[owner].round = ++set->round;
    return set->round;
}

/* A gap in the sequence has that effect. */
void
set_peers_restart_stream(struct rset *set, uint32_t from)
{
    set->owners[from].sent++;
    set->owners[from].must_tell = true;
}

/* A neighbour that we feed would take the gap for a lost piece. */
void
set_peers_restart_streams(struct rset *set)
{
    for (uint32_t i = 0; i < set->options.owners; i++) {
        if (!set_feeds(set, i)) set_peers_restart_stream(set, i);
    }
}

void
set_peers_changed(const struct rset *set)
{
    const struct rset_links *links = &set->options.links;

    if (links->changed != NULL)
        links->changed(links->context, set->backlog.bytes);
}

/* Return true if a follower's own copy and the primary's last status will show
 * it the commit. One that has to wait for its disk says so, and is then told.
 */
static bool
infers_commit(const struct rset *set, const struct set_owner *follower)
{
    const struct set_status *own = set->own, *status = &follower->status;

    return set->options.quorum <= 2 && set->options.learners == 0 &&
           (LIKELY(set->options.away == 0) ||
            (set_is_elector(set, set->options.self) &&
             set_is_elector(set, (uint32_t)(follower - set->owners)))) &&
           !status->lease.needs_commits &&
           follower->told.synced.tenure == own->promise &&
           follower->told.synced.index >= own->commit &&
           follower->stream.state == STREAM_ENTRIES &&
           status->promise == own->promise && set_status_is_whole(status) &&
           position_equal(status->synced, status->position);
}

void
rset_avoid(struct rset *set, uint32_t owners)
{
    set->avoided = owners & ~(1U << set->options.self);
    set->is_avoided = owners != set->avoided;
}

uint32_t
rset_doubted(const struct rset *set)
{
    uint32_t owners = 0;

    for (uint32_t i = 0; i < set->options.owners; i++)
        owners |= (uint32_t)set->owners[i].status.may_have_lost << i;
    return owners;
}

void
set_peers_tick(struct rset *set)
{
    const struct set_status *own = set->own;

    if (set->avoided != 0) set->late = set->avoided;
    if (own->role != SET_PRIMARY) return;
    for (uint32_t i = 0; i < set->options.owners; i++) {
        struct set_owner *owner = &set->owners[i];

        if (i == set->options.self || set_is_removed(set, i) ||
            (owner->told.commit == own->commit &&
             owner->told.trimmed == own->trimmed &&
             (owner->stream.state != STREAM_FED ||
              position_equal(owner->told.position, own->position))))
            continue;
        owner->must_tell = true;
        set_peers_changed(set);
    }
}

static bool
has_lease_news(const struct rset *set, const struct set_owner *owner)
{
    const struct set_lease_status *own = &set->own->lease,
                                  *told = &owner->told.lease;

    return told->ask != owner->holding.ask || told->grant != owner->grant ||
           told->holders != own->holders || told->refused != own->refused ||
           told->needs_commits != own->needs_commits;
}

/* A follower needs the holders' positions to infer a commit. */
static bool
awaits_our_position(const struct rset *set, uint32_t follower)
{
    return (set->leases.named >> set->options.self & 1) &&
           set->options.quorum <= 2 && set->owners[follower].is_reachable &&
           !set->owners[follower].status.lease.needs_commits;
}

bool
set_peers_has_news(const struct rset *set, uint32_t to)
{
    const struct set_owner *owner = &set->owners[to];
    const struct set_status *own = set->own, *told = &owner->told;

    if (owner->must_tell || told->round != owner->round ||
        told->echo != owner->status.round || told->promise != own->promise ||
        !set_status_has_same_flags(told, own) || has_lease_news(set, owner))
        return true;
    if (own->role == SET_PRIMARY) {
        if (owner->stream.state == STREAM_FED) return false; /* until a tick */
        if (told->commit != own->commit && !infers_commit(set, owner))
            return true;
    } else if (set_feeds(set, to)) {
        if (told->commit != own->commit || told->trimmed != own->trimmed)
            return true;
    } else if (own->leader == SET_PRIMARY && set_peers_leader(set) != to &&
               own->feeder != to + 1 && !awaits_our_position(set, to)) {
        return false; /* followers do not need each other's progress */
    }
    return !position_equal(told->position, own->position) ||
           !position_equal(told->synced, own->synced);
}

static NOINLINE void
write_whole_head(struct rset *set, const struct set_owner *to,
                 const struct set_status *status, enum set_body kind)
{
    const struct rset_host *host = set->options.host;
    struct set_message message = {
        .sequence = to->sent, .status = *status, .kind = kind};

    if (to->earlier_run != 0 && host->may_name_runs != NULL &&
        host->may_name_runs(set->options.context))
        message.earlier_run = to->earlier_run;
    for (uint32_t i = 0; i < set->options.owners; i++)
        message.runs[i] = set->owners[i].run;
    set_message_write(&message, set->options.owners, &set->head);
}

static void
write_head(struct rset *set, uint32_t to, enum set_body kind)
{
    struct set_owner *owner = &set->owners[to];
    struct set_status status = *set->own;

    CHECK_RULES(set_check_send(set, to, kind));
    status.round = owner->round;
    status.echo = owner->status.round;
    status.lease.ask = owner->holding.ask;
    status.lease.grant = owner->grant;
    set->head.used = 0;
    owner->sent++;
    if (!owner->takes_delta || owner->must_tell || kind != SET_BODY_ENTRIES ||
        !set_delta_write(set->options.run, owner->sent, &owner->told, &status,
                         &set->head)) {
        write_whole_head(set, owner, &status, kind);
        owner->takes_delta = true;
    }
    owner->told = status;
    owner->must_tell = false;
}

void
set_peers_send(struct rset *set, uint32_t to, enum set_body kind,
               struct bytes body)
{
    const struct rset_links *links = &set->options.links;

    write_head(set, to, kind);
    links->send(links->context, to, buf_bytes(&set->head), body);
}

static NOINLINE void
send_large_entry(struct rset *set, uint32_t to,
                 const struct byte_queue_item *entry)
{
    const struct rset_links *links = &set->options.links;
    struct bytes header;
    struct slice rest = byte_queue_split(entry, &header);

    wire_put_raw(&set->head, header);
    if (links->send_slice != NULL)
        links->send_slice(links->context, to, buf_bytes(&set->head), rest);
    else
        links->send(links->context, to, buf_bytes(&set->head), rest.bytes);
}

void
set_peers_send_entry(struct rset *set, uint32_t to,
                     const struct byte_queue_item *entry)
{
    const struct rset_links *links = &set->options.links;

    write_head(set, to, SET_BODY_ENTRIES);
    wire_put_varint(&set->head, entry->size);
    if (entry->size >= SLICE_MIN_BYTES)
        send_large_entry(set, to, entry);
    else
        links->send(links->context, to, buf_bytes(&set->head),
                    bytes_of(entry->data, entry->size));
}

/* An earlier run's votes and acknowledgements stop counting. Runs travel with
 * every message, so that no quorum can mix such a vote with that of an owner
 * which has helped the later run to recover. */
static void
learn_runs(struct rset *set, const uint64_t *runs)
{
    bool has_learned = false;

    for (uint32_t i = 0; i < set->options.owners; i++) {
        struct set_owner *owner = &set->owners[i];

        if (runs[i] <= owner->run || i == set->options.self ||
            set_is_removed(set, i))
            continue;
        *owner = (struct set_owner){.run = runs[i],
                                    .earlier_run = owner->run,
                                    .is_reachable = owner->is_reachable,
                                    .must_tell = true,
                                    .sent = owner->sent,
                                    .round = owner->round};
        if (set->own->feeder == i + 1) set->is_receiving = false;
        has_learned = true;
    }
    if (!has_learned) return;
    for (uint32_t i = 0; i < set->options.owners; i++)
        set->owners[i].takes_delta = false;
    set_copy_save(set);
}

/* Return true if a repair of this copy would come from that owner. */
static bool
is_source(const struct rset *set, uint32_t from,
          const struct set_status *status)
{
    if (set->own->feeder != 0) return set->own->feeder == from + 1;
    return status->role == SET_PRIMARY && status->promise == set->own->promise;
}

/* Every run saves before it sends. So if another owner knows a run that our
 * checkpoint does not, we have started from older files. A primary has been
 * elected already, and nothing can take that back. */
static void
notice_forgotten_run(struct rset *set, uint64_t run)
{
    if (run <= set->remembered_run || run >= set->options.run) return;
    set->remembered_run = set->options.run;
    if (set->own->role == SET_PRIMARY) return;
    rset_suspect_restore(set);
    set_copy_save(set);
}

static bool
hear(struct rset *set, uint32_t from, const struct set_message *message)
{
    struct set_owner *owner = &set->owners[from];

    learn_runs(set, message->runs);
    notice_forgotten_run(set, message->earlier_run);
    if (message->runs[set->options.self] > set->options.run)
        set->later_run = message->runs[set->options.self];
    if (message->runs[from] != owner->run ||
        message->runs[set->options.self] != set->options.run ||
        message->sequence <= owner->received)
        return false;
    if (message->sequence != owner->received + 1) {
        /* A piece may be missing, in either direction. */
        owner->stream.state = STREAM_NONE;
        if (is_source(set, from, &message->status)) set->is_receiving = false;
    }
    owner->received = message->sequence;
    owner->is_heard = true;
    return true;
}

/* A delta after a gap is as good as lost. The sender learns of the loss, and
 * then sends a whole status. */
int
set_peers_receive(struct rset *set, uint32_t from, struct bytes bytes,
                  struct set_message *message)
{
    struct set_owner *owner = &set->owners[from];

    if (set_message_is_delta(bytes)) {
        if (!owner->is_heard ||
            !set_delta_follows(bytes, owner->run, owner->received))
            return 0;
        if (!set_delta_read(bytes, &owner->status, message)) return ERR_SYNTAX;
        owner->received++;
    } else if (!set_message_read(bytes, set->options.owners, message)) {
        return ERR_SYNTAX;
    } else if (!hear(set, from, message)) {
        owner->takes_delta = false; /* it may not know the latest runs */
        return 0;
    }
    owner->status = message->status;
    CHECK_RULES(
        set_check_heard(set, from, message, set_message_is_delta(bytes)));
    if (set_lease_status_is_used(&message->status.lease) || owner->grant != 0)
        set->leases.is_active = set->options.host->lease_clock_ms != NULL;
    return 1;
}
