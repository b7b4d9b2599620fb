#include "replica/keeper_state.h"

#include "replica/replica.h"

#include <stdarg.h>
#include <stdio.h>

struct peer *
keeper_peer(struct keeper *keeper, uint32_t number)
{
    uint32_t i;

    for (i = 0; i < keeper->peer_count; i++) {
        if (keeper->peers[i].number == number) return &keeper->peers[i];
    }
    return NULL;
}

void
keeper_want(struct keeper *keeper, uint32_t number, uint32_t slot,
            enum level level)
{
    struct peer *peer = keeper_peer(keeper, number);
    uint64_t bit = UINT64_C(1) << slot % 64;

    if (peer == NULL) return;
    if (!(replica_health(keeper->replica, number) & PEER_REACHABLE)) return;
    if (peer->want[level][slot / 64] & bit) return;
    peer->want[level][slot / 64] |= bit;
    peer->want_count[level]++;
}

uint32_t
keeper_primary(struct keeper *keeper, const struct ring_list *list)
{
    if (keeper->acting_list != list) {
        keeper->acting_list = list;
        keeper->acting = replica_primary(keeper->replica, list);
    }
    return keeper->acting;
}

void
keeper_replan(struct keeper *keeper)
{
    keeper->plan_ms = keeper->now_ms;
}

bool
keeper_send(struct keeper *keeper, uint32_t to, uint8_t type, uint64_t request,
            struct bytes payload)
{
    struct frame frame = {.type = type,
                          .request_id = request,
                          .wall_ms = (uint64_t)keeper->wall_ms,
                          .payload = payload};

    if (!keeper->effects.send(keeper->effects.self, to, &frame)) return false;
    keeper->status.bytes_sent += FRAME_HEAD_BYTES + payload.size;
    atomic_fetch_add_explicit(&keeper->replica->repair_bytes,
                              FRAME_HEAD_BYTES + payload.size,
                              memory_order_relaxed);
    return true;
}

void
keeper_log(struct keeper *keeper, const char *format, ...)
{
    char line[200];
    va_list args;

    if (keeper->effects.log == NULL) return;
    va_start(args, format);
    (void)vsnprintf(line, sizeof(line), format, args);
    va_end(args);
    keeper->effects.log(keeper->effects.self, line);
}

bool
keeper_is_placed(const struct keeper *keeper, uint32_t number)
{
    return bit_is_set(keeper->placed, number);
}

uint32_t
keeper_partner_index(const struct kept_slot *kept, uint32_t number)
{
    uint32_t i;

    for (i = 0; i < kept->partner_count && kept->partners[i] != number; i++) {
    }
    return i;
}

uint32_t
keeper_gone_partners(const struct keeper *keeper, const struct kept_slot *kept)
{
    uint32_t gone = kept->past, i;

    for (i = 0; i < kept->partner_count; i++) {
        if (bit_is_set(keeper->removed, kept->partners[i]) ||
            !keeper_is_placed(keeper, kept->partners[i]))
            gone |= 1u << i;
    }
    return gone;
}
