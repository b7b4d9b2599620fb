/*
 * capture.h - choose the record that replicates a changed collection.
 */
#ifndef COORD_CAPTURE_H
#define COORD_CAPTURE_H

#include "coord/state.h"

/* Turn the key's record into its change sets if other owners can apply those,
 * and into the whole value otherwise. The result may borrow coord->scratch. */
void capture_record(struct execution *exec, uint64_t hash,
                    struct record *record);

#endif
