/*
 * deploy_ring.h - find the members and hosts that deploy must serve.
 *
 * A stolen host is still a member, and still accepts ssh. It must not get new
 * secrets, and its word on who is up does not count alone. So a member is live
 * only if it is up for the first two hosts that reach a majority.
 */
#ifndef CTL_SETUP_DEPLOY_RING_H
#define CTL_SETUP_DEPLOY_RING_H

#include "ctl/setup/deploy_host.h"

enum { DEPLOY_ID_ROOM = 64 };

struct deploy_member {
    char id[DEPLOY_ID_ROOM], host[CTL_HOST_MAX];
    int64_t number;
    bool is_live, has_loaded;
};

struct deploy_ring {
    struct ring_copy file;      /* the one to deploy */
    struct deploy_host **hosts; /* owned; all that were contacted */
    uint32_t host_count;
    struct deploy_member *members; /* owned; none if no node has answered */
    uint32_t member_count;
};

/* Inspect the `named` destinations, or else the hosts of the live members, and
 * mark them as targets. The caller has zeroed `ring`, and read its file. */
void deploy_ring_survey(struct deploy_ring *ring, const char **named,
                        uint32_t named_count);
/* After the installation: find out which members have loaded the file. */
void deploy_ring_confirm(struct deploy_ring *ring);

enum deploy_restart {
    DEPLOY_IN_TURN,     /* the ring serves throughout */
    DEPLOY_WITH_OUTAGE, /* it is too small for that, but has commit logs */
    DEPLOY_WITH_LOSS    /* it is too small, and a node may lack its log */
};

/* After the survey: find out what restarting the targets would cost. */
enum deploy_restart deploy_ring_judge_restart(const struct deploy_ring *ring);
void deploy_ring_deinit(struct deploy_ring *ring);

#endif
