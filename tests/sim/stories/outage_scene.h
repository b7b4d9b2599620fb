/* outage_scene.h - a ring in which one key loses its quorum. */
#ifndef SIM_STORIES_OUTAGE_SCENE_H
#define SIM_STORIES_OUTAGE_SCENE_H

#include "sim/stories/story.h"

enum { NODES = 5, BLIP_MS = 2000, LONG_MS = 8000, AT_ONCE_MS = 100 };

/* Two owners of `k` are away. The third has the company of the other nodes. */
struct scene {
    struct sim *sim;
    uint32_t primary, follower, lone, others[2];
    uint32_t away, left; /* bitmaps */
};

static inline struct scene
scene_of(const struct sim_ring *ring, uint64_t seed)
{
    struct scene scene = {.sim = ring_of(ring, NODES, seed)};
    uint32_t owners[3], count = 0;

    owners_of(scene.sim, NODES, "k", owners);
    scene.primary = owners[0];
    scene.follower = owners[1];
    scene.lone = owners[2];
    scene.away = 1U << owners[0] | 1U << owners[1];
    scene.left = ((1U << NODES) - 1) & ~scene.away;
    for (uint32_t i = 0; i < NODES; i++) {
        if ((scene.left >> i & 1) && i != scene.lone) scene.others[count++] = i;
    }
    SAYS(scene.sim, scene.lone, "SET k old", "+OK\r\n");
    (void)sim_run_for(scene.sim, LONG_MS);
    return scene;
}

static inline void
cut_for(const struct scene *scene, int64_t ms)
{
    sim_partition(scene->sim, scene->away, scene->left);
    (void)sim_run_for(scene->sim, ms);
}

/* Return how long the reply took. */
static inline int64_t
timed(struct sim *sim, uint32_t node, const char *line, const char *start)
{
    int64_t began_ms = sim_now_ms(sim);
    const char *reply = sim_call(sim, node, line);

    cr_assert(strncmp(reply, start, strlen(start)) == 0, "%s: %s", line, reply);
    return sim_now_ms(sim) - began_ms;
}

static inline long
ring_info(struct sim *sim, uint32_t node, const char *field)
{
    const char *at = strstr(sim_call(sim, node, "INFO ring"), field);

    cr_assert(at != NULL, "%s", field);
    return strtol(at + strlen(field) + 1, NULL, 10);
}

static inline void
hears(struct sim *sim, uint32_t node, uint32_t count, const char *replies)
{
    const char *heard = sim_hear(sim, node, 0, count);

    cr_assert(strcmp(heard, replies) == 0, "node %u: %s", node, heard);
}

static inline void
ignore_reply(void *context, struct sim_conn *conn, struct bytes bytes)
{
    (void)context, (void)conn, (void)bytes;
}

static inline struct sim_conn *
send_unheard(struct sim *sim, uint32_t node, struct bytes lines)
{
    struct sim_conn *conn = sim_connect(sim, node, 0, NULL, NULL, ignore_reply);

    sim_send(sim, conn, lines);
    return conn;
}

#endif
