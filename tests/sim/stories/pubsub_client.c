#include "sim/stories/pubsub_client.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

struct sim *
five_nodes(const struct sim_ring *ring, uint64_t seed)
{
    struct sim *sim = sim_new(&(struct sim_config){
        .seed = seed, .nodes = NODES, .workers = 2, .ring = ring});

    if (getenv("SIM_NOISY") != NULL) sim_be_noisy(sim);
    becomes_quiet(sim, ring->started > 0 ? ring->started : NODES, UP_MS);
    return sim;
}

void
random_fault(struct sim *sim)
{
    struct rng *rng = sim_rng(sim);
    uint32_t node = (uint32_t)rng_below(rng, NODES);
    uint32_t side = 1 + (uint32_t)rng_below(rng, 30);

    switch (rng_below(rng, 7)) {
    case 0: sim_partition(sim, side, 0x1f & ~side); break;
    case 1: sim_cut(sim, node, (node + 1 + side % 4) % NODES, true); break;
    case 2:
        if (!sim_is_paused(sim, node))
            sim_pause(sim, node, sim_now_ms(sim) + 100 * (int64_t)side);
        break;
    case 3: sim_reset_one(sim); break;
    case 4:
        sim_crash(sim, 4, side % 2);
        sim_start(sim, 4);
        break;
    default: sim_heal(sim); break;
    }
}

static void
on_bytes(void *context, struct sim_conn *conn, struct bytes bytes)
{
    struct peer *peer = context;

    (void)conn;
    buf_must_add(&peer->got, bytes.data, bytes.size);
}

struct peer *
peer_open(struct sim *sim, uint32_t node, uint32_t worker)
{
    struct peer *peer = mem_must_zero(sizeof(*peer));

    peer->sim = sim;
    peer->conn = sim_connect(sim, node, worker, peer, NULL, on_bytes);
    cr_assert(peer->conn != NULL);
    return peer;
}

void
peer_close(struct peer *peer)
{
    sim_disconnect(peer->sim, peer->conn);
    buf_deinit(&peer->got);
    mem_free(peer);
}

void
peer_send(struct peer *peer, const char *format, ...)
{
    char line[1024];
    va_list args;
    int size;

    va_start(args, format);
    size = vsnprintf(line, sizeof(line) - 1, format, args);
    va_end(args);
    ASSERT(size > 0 && (size_t)size < sizeof(line) - 1);
    line[size] = '\n';
    sim_send(peer->sim, peer->conn, bytes_of(line, (size_t)size + 1));
}

static void
add_word(struct peer *peer, const char *word, size_t size)
{
    size_t used = strlen(peer->text);

    (void)snprintf(peer->text + used, sizeof(peer->text) - used, "%s%.*s",
                   used > 0 ? " " : "", (int)size, word);
}

static void
flatten(struct peer *peer, const char *at, const char *end)
{
    while (at < end) {
        const char *next =
            (const char *)memchr(at, '\n', (size_t)(end - at)) + 1;
        long size = strchr("$=*", *at) != NULL ? strtol(at + 1, NULL, 10) : 0;

        if (*at == '_' || (strchr("$*", *at) != NULL && size < 0)) {
            add_word(peer, "nil", 3);
        } else if (*at == '$' || *at == '=') {
            add_word(peer, next, (size_t)size);
            next += size + 2;
        } else if (strchr("*%~>", *at) == NULL) {
            add_word(peer, at + 1, (size_t)(next - at) - 3);
        }
        at = next;
    }
}

char *
peer_next(struct peer *peer, int64_t ms)
{
    size_t size;

    while ((size = sim_reply_size(buf_rest(&peer->got, peer->read_at))) == 0 &&
           ms-- > 0)
        (void)sim_run_for(peer->sim, 1);
    peer->text[0] = '\0';
    if (size == 0) return peer->text;
    flatten(peer, peer->got.data + peer->read_at,
            peer->got.data + peer->read_at + size);
    peer->read_at += size;
    if (peer->read_at == peer->got.used) peer->read_at = peer->got.used = 0;
    return peer->text;
}
