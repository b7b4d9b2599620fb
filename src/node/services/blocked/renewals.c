#include "node/services/blocked/renewals.h"

#include "base/hash.h"
#include "base/memory.h"
#include "cluster/replication/host/sets.h"
#include "node/services/blocked/state.h"
#include "node/services/service/api.h"
#include "redis/pubsub/waiters.h"

enum { RENEW_MS = 500, ANSWER_LASTS_MS = 1200, LETTER_BYTES = 11 };

struct renewal {
    uint64_t token;
    int64_t changed_ms; /* when the token arrived first */
    int64_t covered_until_ms, wanted_until_ms, due_ms;
};

void
renewals_want(struct worker *worker, uint16_t node)
{
    struct renewal **all = &blocked_clients(worker)->renewals;

    if (worker_env(worker)->router == NULL || node >= RING_NUMBERS) return;
    if (*all == NULL) *all = mem_must_zero(RING_NUMBERS * sizeof(**all));
    (*all)[node].wanted_until_ms =
        worker_env(worker)->now_ms + WAITERS_LEASE_MS;
}

bool
renewals_cover(const struct worker *worker, uint16_t node, int64_t since_ms)
{
    const struct renewal *all = blocked_clients(worker)->renewals;

    return all != NULL && node < RING_NUMBERS &&
           all[node].changed_ms < since_ms &&
           worker_env(worker)->now_ms < all[node].covered_until_ms;
}

static void
send_number(struct worker *worker, struct mail_address to, enum mail_kind kind,
            uint64_t number)
{
    char payload[LETTER_BYTES];

    bytes_put_little(payload, mail_own_node(worker), 2);
    bytes_put_little(payload + 2, worker_index(worker), 1);
    bytes_put_little(payload + 3, number, 8);
    (void)mail_send(worker, to, kind, bytes_of(payload, sizeof(payload)));
}

void
renewals_tick(struct worker *worker)
{
    struct renewal *all = blocked_clients(worker)->renewals;
    int64_t now_ms = worker_env(worker)->now_ms;

    if (all == NULL || atomic_load(&worker_shared(worker)->is_loading)) return;
    for (uint32_t node = 0; node < RING_NUMBERS; node++) {
        if (now_ms >= all[node].wanted_until_ms || now_ms < all[node].due_ms)
            continue;
        all[node].due_ms = now_ms + RENEW_MS;
        send_number(worker,
                    (struct mail_address){(uint16_t)node, MAIL_ANY_WORKER},
                    MAIL_RENEW, blocked_clients(worker)->oldest_serial);
    }
}

bool
renewals_notice_ring_change(const struct worker *worker)
{
    const struct ring_view *view = ring_view(worker_ring(worker));
    const struct ring_map *map = ring_view_map(view);
    uint64_t hash = map != NULL ? ring_map_hash(map) : 0;
    uint32_t i;

    hash += sets_status(ring_sets(worker_ring(worker)))->changes;
    for (i = 0; i < worker_peer_count(worker); i++) {
        hash = hash_mix(hash,
                        ring_view_health(view, worker_peer(worker, i).number));
    }
    if (hash == blocked_clients(worker)->ring_view) return false;
    blocked_clients(worker)->ring_view = hash;
    return true;
}

static void
renewals_on_letter(struct worker *worker, const struct letter *letter)
{
    const struct cmd_env *env = worker_env(worker);
    struct wire_reader reader = wire_reader(letter->payload);
    uint16_t node = wire_u16(&reader);
    uint8_t sender = wire_u8(&reader);
    uint64_t number = wire_u64(&reader);

    if (reader.is_bad || node >= RING_NUMBERS ||
        atomic_load(&env->shared->is_loading))
        return;
    if (letter->kind == MAIL_RENEW) {
        struct waiter_id oldest = {number, node, sender};

        send_number(worker, (struct mail_address){node, sender}, MAIL_RENEWED,
                    waiters_renew(env->shared->waiters, oldest, env->wall_us,
                                  env->now_ms));
    } else if (blocked_clients(worker)->renewals != NULL) {
        struct renewal *renewal = &blocked_clients(worker)->renewals[node];

        if (renewal->token != number) renewal->changed_ms = env->now_ms;
        renewal->token = number;
        renewal->covered_until_ms = env->now_ms + ANSWER_LASTS_MS;
    }
}

const struct service renewals_service = {
    .mail = {MAIL_RENEW, MAIL_RENEWED},
    .letter = renewals_on_letter,
};
