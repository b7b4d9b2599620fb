/*
 * passage.h - let commands outside windows use keys that are always held.
 *
 * Windows never exclude each other, so a hot key may have no moment without a
 * hold. A request therefore waits only for the holds that it found, and takes
 * effect just before the younger ones (README, rules 9 and 10).
 *
 * All functions need the sets' lock.
 */
#ifndef COORD_WINDOWS_PASSAGE_H
#define COORD_WINDOWS_PASSAGE_H

#include "cluster/replication/host/access.h"
#include "coord/state.h"

/* Return the oldest hold that conflicts with a located call, or NULL. */
const struct ledger_record *passage_conflict(const struct local_set *local,
                                             const struct cmd_call *call);
/* The same without the holds that the op may pass. If there is one, also give
 * the id of the youngest. */
const struct ledger_record *passage_obstacle(const struct coord *coord,
                                             const struct op *op,
                                             const struct local_set *local,
                                             const struct cmd_call *call,
                                             uint64_t *youngest);
/* Return true if the call may execute now. Its slots are locked. */
bool passage_allows(struct execution *exec, const struct cmd_call *call);

/* The call has met a hold, and will try again. Return false if it cannot expect
 * to pass that one, so it must claim its keys instead. */
bool passage_wait(struct coord *coord, struct op *op, struct local_set *local,
                  const struct cmd_call *call,
                  const struct ledger_record *obstacle);
/* Something has waited for this hold since the ledger's serial was `since`. If
 * the hold may last long, have recovery.h ask for its order now. */
void passage_hasten(struct coord *coord, const struct local_set *local,
                    struct ledger_record *piece, uint64_t since);
/* Return true if the piece's coordinator is in another data centre. */
bool passage_is_distant(const struct coord *coord,
                        const struct window_head *piece);
/* The op has executed, and has a place. `local` may be NULL. */
void passage_leave(struct op *op, struct local_set *local);
/* Remove a place. The primary may write. */
void passage_remove_place(struct local_set *local, uint64_t id);

/* Return true if the record is not new, and the set is known to have no quorum.
 */
bool passage_awaits_quorum(const struct coord *coord,
                           const struct ledger_record *record, uint64_t set);
/* Return true for a hold whose ordering set is known to have no quorum. Nobody
 * knows if its piece will run. */
bool passage_is_stuck(const struct coord *coord,
                      const struct ledger_record *record);
/* Return true if a sloppy write has changed the key since a piece's moment,
 * which it can only while that is stuck. Needs only the key's slot locked. */
bool passage_is_overwritten(struct store *store, const struct store_key *key,
                            struct stamp since);

/* Return true if two holds may have one key. */
static inline bool
passage_are_compatible(const struct ledger_note *hold, uint64_t orderer,
                       bool is_wide)
{
    return ledger_set_at(hold, 0) == orderer && hold->copies == is_wide;
}

/* Return true if the call's quorum lets it pass a stuck hold. Needs no lock. */
bool passage_suits_quorum(const struct coord *coord,
                          const struct cmd_call *call);

#endif
