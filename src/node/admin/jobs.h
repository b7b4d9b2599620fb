/*
 * jobs.h - connect the filling of copies to settings and to KULA.JOBS.
 */
#ifndef NODE_ADMIN_JOBS_H
#define NODE_ADMIN_JOBS_H

#include "node/services/service/service.h"

struct transfer_progress {
    uint32_t slots_done, slots_left; /* no transfer runs if none are left */
    bool is_resync;      /* all slots left are already owned by this node */
    uint64_t bytes;      /* received by this transfer */
    uint64_t bytes_left; /* an estimate; 0 if unknown */
    uint64_t rate;       /* bytes per second */
    int64_t active_ms;   /* since the transfer began */
};

extern const struct service jobs_service;

#endif
