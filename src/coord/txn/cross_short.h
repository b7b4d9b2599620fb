/*
 * cross_short.h - choose the short commit, and the set that decides it.
 *
 * A worker remembers the fences of primaries, and the keys on which its short
 * commits have met conflicts. txn/README describes the protocol.
 */
#ifndef COORD_TXN_CROSS_SHORT_H
#define COORD_TXN_CROSS_SHORT_H

#include "coord/txn/cross_state.h"

/* Return true if the command can be planned without staging. */
bool cross_short_takes(const struct cmd_spec *spec);
/* For an EXEC of such commands: set cross->is_short if it needs no leases. */
void cross_short_begin(struct cross *cross);
/* Return the site of the most contended key, or CROSS_NOWHERE. */
uint32_t cross_short_decider(const struct cross *cross);
/* Learn from a site's reply to PREPARE or DECIDE. */
void cross_short_note_reply(struct cross *cross, uint32_t site,
                            struct bytes reply);
/* Another transaction has leased the slot of one of these keys. */
void cross_short_note_leased(struct cross *cross, const uint32_t *keys,
                             uint32_t count);
/* Return true if the key has lately had a conflict. */
bool cross_short_is_contended(struct coord *coord, uint64_t hash);
/* Return true if the transaction, or lately one of its keys, had a conflict. */
bool cross_short_expects_conflict(const struct cross *cross);
void cross_short_note_fence(struct coord *coord, uint32_t number,
                            uint64_t fence);

#endif
