#include "cluster/replication/host/sending.h"

#include "base/memory.h"
#include "cluster/replication/host/carrier.h"
#include "cluster/replication/host/check.h"
#include "cluster/replication/host/directory.h"
#include "cluster/replication/host/distance.h"
#include "cluster/replication/host/durable.h"
#include "cluster/replication/host/repairs.h"

enum {
    UNSENT_MAX = 2 << 20, /* on a link, before it gets another frame */
    SPARE_MAX = 256 * 1024,
    POLL_MS = 1,
};

static void
wake_carrier(struct sets *sets, const struct sets_peer *peer)
{
    sets->due_carriers |= UINT64_C(1) << peer->link.worker;
    sets->workers_to_wake |= UINT64_C(1) << peer->link.worker;
}

/* Channels are at home around a handover, which is quicker if worker 0 hears of
 * all news and writes its messages itself. */
static bool
has_work(struct sets *sets, const struct sets_peer *peer)
{
    return !peer->link.is_moved || !sets->is_calm ||
           peer->told != sets->announced || peer->move == CARRIER_ANSWERED ||
           rset_table_has_output(sets->table, peer->node);
}

/* Return false if the frames must be written now, as before an announcement.
 * `unsent` is the link's, and is kept up to date. */
static bool
take_parcel(struct sets *sets, const struct sets_peer *peer, size_t *unsent)
{
    const struct sets_links *links = &sets->config.links;
    struct parcels *parcels = &sets->parcels[peer->link.worker];
    struct parcel *parcel = parcels->all + parcels->count;
    bool is_taken;

    if (sets->config.workers == 1 || peer->told != sets->announced ||
        parcels->count == ARRAY_LEN(parcels->all))
        return false;
    is_taken = rset_table_take(sets->table, peer->node, UNSENT_MAX - *unsent,
                               &parcel->channel);
    *unsent = links->unsent(links->context, peer->link, peer->node);
    if (!is_taken) return false;
    parcel->links = links;
    parcel->link = peer->link;
    parcel->node = peer->node;
    parcels->count++;
    if (min_u64(*unsent, UNSENT_MAX) + channel_unsent(&parcel->channel) >=
        UNSENT_MAX)
        sets_call_again(sets, sets->time.now_ms + POLL_MS);
    return true;
}

static void
serve_peer(struct sets *sets, struct sets_peer *peer, uint32_t worker)
{
    const struct sets_links *links = &sets->config.links;
    size_t unsent = carrier_open(sets, peer, worker);

    if (unsent == SIZE_MAX) return;
    if (durable_is_saving(sets)) {
        if (sets->is_mute) directory_tell(sets, peer);
        return;
    }
    if (UNLIKELY(peer->is_distant) && distance_paces(sets, peer)) return;
    if (!sets->is_calm)
        sets_call_again(sets, repairs_serve(sets, peer, unsent));
    CHECK_RULES(host_check_send(sets));
    if (unsent < UNSENT_MAX && take_parcel(sets, peer, &unsent)) return;
    while (unsent < UNSENT_MAX &&
           !rset_table_is_idle(sets->table, peer->node) &&
           rset_table_flush(sets->table, peer->node))
        unsent = links->unsent(links->context, peer->link, peer->node);
    if (unsent >= UNSENT_MAX)
        sets_call_again(sets, sets->time.now_ms + POLL_MS);
    directory_tell(sets, peer);
}

/* Without news, two carriers would wake each other for ever. */
void
sending_begin(struct sets *sets, uint32_t worker, bool has_news)
{
    if (sets->due_carriers >> worker & 1)
        sets->due_carriers &= ~(UINT64_C(1) << worker);
    for (uint32_t i = 0; i < sets->peer_count; i++) {
        struct sets_peer *peer = &sets->peers[i];

        if (!peer->is_reachable) continue;
        serve_peer(sets, peer, worker);
        if (has_news && peer->link.worker != worker &&
            !(sets->due_carriers >> peer->link.worker & 1) &&
            has_work(sets, peer))
            wake_carrier(sets, peer);
    }
}

static void
send_from_parcel(void *context, uint16_t node, const struct bytes *parts,
                 struct shared_block *block)
{
    const struct parcel *parcel = context;

    parcel->links->send_stream(parcel->links->context, parcel->link, node,
                               parts, block);
}

void
sending_end(struct sets *sets, uint32_t worker)
{
    struct parcels *parcels = &sets->parcels[worker];

    for (uint32_t i = 0; i < parcels->count; i++) {
        struct parcel *parcel = &parcels->all[i];
        size_t size = min_u64(parcel->channel.out.bytes.used, SPARE_MAX);
        const struct channel_sink sink = {send_from_parcel, parcel,
                                          parcel->node, SENDING_FRAME_BYTES};

        while (channel_unsent(&parcel->channel) > 0)
            channel_send_frame(&parcel->channel, &sink);
        /* It returns to a channel, where it would grow under the lock. */
        buf_must_reserve(&parcel->channel.out.bytes, 2 * size);
    }
    parcels->count = 0;
}

void
sending_tick(struct sets *sets)
{
    for (uint32_t i = 0; i < sets->peer_count; i++) {
        distance_update_peer(sets, &sets->peers[i]);
        wake_carrier(sets, &sets->peers[i]);
    }
}

void
sending_deinit(struct sets *sets)
{
    for (uint32_t i = 0; i < sets->config.workers; i++) {
        struct parcels *parcels = &sets->parcels[i];

        for (size_t k = 0; k < ARRAY_LEN(parcels->all); k++)
            channel_deinit(&parcels->all[k].channel);
    }
    mem_free(sets->parcels);
}
