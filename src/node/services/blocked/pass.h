/*
 * pass.h - try a blocking command once on all of its keys.
 *
 * A pass is one attempt, or in a ring several, if the keys are in several slots
 * (listings.h). Those of a stream command are under way together, in waves.
 *
 * From level 13, a pass takes effect at one instant. A wave is a bundle, which
 * runs in one window or not at all. A pop takes directly only from the keys of
 * its first attempt. For a later key it sends a bundle, which also keeps the
 * earlier keys empty. If bundles fail, a transaction over all keys decides.
 */
#ifndef NODE_SERVICES_BLOCKED_PASS_H
#define NODE_SERVICES_BLOCKED_PASS_H

#include "node/services/blocked/pending.h"

void pass_begin(struct blocked *blocked, enum step step);
/* Make a pass that has just begun pop this key first, if that needs a bundle.
 */
bool pass_aim_at(struct blocked *blocked, uint32_t key);
void pass_begin_first(struct blocked *blocked);
/* An empty group stands for all keys. Return false without memory. */
bool pass_take_notice(struct blocked *blocked,
                      const struct listing_group *group,
                      const struct notice *notice);
/* Run attempts until one has to be waited for, or the client is parked or
 * answered. */
void pass_run(struct blocked *blocked, struct reply *reply);

#endif
