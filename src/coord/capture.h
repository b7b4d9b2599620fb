/*
 * capture.h - choose the record that replicates a changed collection.
 */
#ifndef COORD_CAPTURE_H
#define COORD_CAPTURE_H

#include "coord/state.h"

/* Start the write context of an execution whose quorum is known. */
void capture_begin(struct coord *coord, const struct cmd_call *call);
/* Adapt the context to a slot's tenure and attach it. The slot is locked. */
void capture_attach(struct coord *coord, const struct store_key *key);

/* Record that the command ran under the slot's tenure (replica/deposed.h). The
 * slot is locked. */
void capture_note_tenure(struct coord *coord, struct touched *touched);

/* W owners have accepted the write. No slot is locked. */
void capture_note_accepted(struct coord *coord, const struct op *op);

/* Turn the key's record into its change sets if other owners can apply those,
 * and into the whole value otherwise. The result may borrow coord->scratch. */
void capture_record(struct coord *coord, struct touched *touched,
                    struct record *record);

#endif
