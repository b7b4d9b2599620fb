/*
 * When two nodes ask at once, the one with the higher number gives up its round
 * before it agrees, so the other one succeeds.
 */
#include "cluster/topology/stop_permit.h"

#include "bus/wire.h"

static void
send_message(const struct stop_permit *permit, uint32_t to, uint8_t type,
             uint64_t round)
{
    struct buf out = {0};

    wire_put_u8(&out, type);
    wire_put_u64(&out, round);
    permit->send(permit->self, to, buf_bytes(&out));
    buf_deinit(&out);
}

static void
send_requests(const struct stop_permit *permit)
{
    uint32_t number;

    for (number = 1; number < RING_NUMBERS; number++) {
        if (permit->peers[number] == PERMIT_PEER_ASKED)
            send_message(permit, number, PERMIT_REQUEST, permit->round);
    }
}

static void
end_asking(struct stop_permit *permit, enum stop_permit_state result)
{
    ASSERT(permit->state == PERMIT_ASKING);
    permit->state = result;
    permit->until_ms += PERMIT_RESULT_MS;
}

static void
end_if_all_answered(struct stop_permit *permit)
{
    if (memchr(permit->peers, PERMIT_PEER_ASKED, sizeof(permit->peers)) == NULL)
        end_asking(permit, PERMIT_ANSWERED);
}

static void
yield_to(struct stop_permit *permit, uint32_t rival)
{
    permit->rival = rival;
    end_asking(permit, PERMIT_REFUSED);
}

void
stop_permit_tick(struct stop_permit *permit, int64_t now_ms, bool is_serving)
{
    permit->is_serving = is_serving;
    if (permit->state == PERMIT_ASKING && now_ms >= permit->until_ms)
        end_asking(permit, PERMIT_ANSWERED);
    if (now_ms >= permit->until_ms) stop_permit_release(permit);
    if (permit->state == PERMIT_ASKING) send_requests(permit);
}

void
stop_permit_ask(struct stop_permit *permit, uint32_t number,
                const uint8_t peers[RING_NUMBERS], int64_t now_ms)
{
    ASSERT(permit->state == PERMIT_NONE);
    permit->state = PERMIT_ASKING;
    permit->until_ms = now_ms + PERMIT_ASK_MS;
    permit->number = number;
    permit->round++;
    memcpy(permit->peers, peers, sizeof(permit->peers));
    send_requests(permit);
    end_if_all_answered(permit);
}

static uint8_t
answer_request(struct stop_permit *permit, uint32_t from)
{
    if (permit->state == PERMIT_ASKING && from < permit->number)
        yield_to(permit, from);
    if (permit->state != PERMIT_NONE && permit->state != PERMIT_REFUSED)
        return PERMIT_TAKEN;
    return permit->is_serving ? PERMIT_AGREE : PERMIT_NOT_SERVING;
}

static void
count_answer(struct stop_permit *permit, uint32_t from, uint8_t type)
{
    if (type == PERMIT_TAKEN) {
        yield_to(permit, from);
        return;
    }
    permit->peers[from] =
        type == PERMIT_AGREE ? PERMIT_PEER_AGREED : PERMIT_PEER_ABSENT;
    end_if_all_answered(permit);
}

bool
stop_permit_receive(struct stop_permit *permit, uint32_t from,
                    struct bytes message)
{
    struct wire_reader reader = wire_reader(message);
    uint8_t type = wire_u8(&reader);
    uint64_t round = wire_u64(&reader);

    ASSERT(from < RING_NUMBERS);
    if (reader.is_bad || type < PERMIT_REQUEST || type > PERMIT_NOT_SERVING)
        return false;
    if (type == PERMIT_REQUEST)
        send_message(permit, from, answer_request(permit, from), round);
    else if (permit->state == PERMIT_ASKING && round == permit->round &&
             permit->peers[from] == PERMIT_PEER_ASKED)
        count_answer(permit, from, type);
    return true;
}

bool
stop_permit_decide(struct stop_permit *permit, uint64_t round, bool is_safe,
                   int64_t until_ms)
{
    if (round != permit->round || permit->state == PERMIT_ASKING) return false;
    if (permit->state == PERMIT_HELD) {
        if (is_safe && until_ms > permit->until_ms) permit->until_ms = until_ms;
        return is_safe;
    }
    permit->state =
        permit->state == PERMIT_ANSWERED && is_safe ? PERMIT_HELD : PERMIT_NONE;
    permit->until_ms = until_ms;
    return permit->state == PERMIT_HELD;
}

void
stop_permit_release(struct stop_permit *permit)
{
    permit->state = PERMIT_NONE;
}
