/*
 * renewals.h - one exchange of letters that renews all of a worker's
 * registrations at a node, so that its idle clients need not probe.
 *
 *     RENEW     u16 node | u8 worker | u64 oldest serial
 *     RENEWED   u16 node | u8 worker | u64 token of waiters_renew()
 *
 * `node` and `worker` are the sender's.
 */
#ifndef NODE_SERVICES_BLOCKED_RENEWALS_H
#define NODE_SERVICES_BLOCKED_RENEWALS_H

#include "node/services/service/mail.h"
#include "node/services/service/service.h"

/* Keep renewing at this node for the next few seconds. */
void renewals_want(struct worker *worker, uint16_t node);
/* Return true if the node has lately confirmed that it has every registration
 * that this worker has asked for from `since_ms` on. */
bool renewals_cover(const struct worker *worker, uint16_t node,
                    int64_t since_ms);
void renewals_tick(struct worker *worker);
/* Return true if a key's primary may have changed since the last call. */
bool renewals_notice_ring_change(const struct worker *worker);

extern const struct service renewals_service;

#endif
