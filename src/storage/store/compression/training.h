/*
 * training.h - when a store trains a dictionary, and on which values.
 *
 *     SAMPLING --enough values--> TRAINING --training_run()--> WATCHING
 *         ^-------- drift, a flush, damage, or a routine check ------/
 *
 * The sample comes from the values that are being compressed. A new dictionary
 * replaces the current one only if it does better on values it has not seen.
 */
#ifndef STORAGE_STORE_COMPRESSION_TRAINING_H
#define STORAGE_STORE_COMPRESSION_TRAINING_H

#include "storage/object/dictionary.h"

struct object;
struct store;

/* Give the store dictionaries, before other threads use it. `wake` must have
 * another thread call training_run(). If it is NULL, the thread that completes
 * a sample trains. */
void training_start(struct store *store, void (*wake)(void *self), void *self);
/* Does nothing unless a sample is waiting. Touches no key. */
void training_run(struct store *store);
/* Return true from a complete sample until training_run() has finished. */
bool training_is_pending(const struct store *store);
/* For tests, after training_start(): retrain after every few values. */
void training_force(struct store *store);

/* ---- These also accept a store without dictionaries. ---- */

void training_free(struct store *store);
void training_tick(struct store *store);
/* Retire what was learned from a database, or from all if it is not one. */
void training_note_flush(struct store *store, int32_t db);
struct dictionary_counts training_counts(const struct store *store);
/* Return true if there is a dictionary to use, or a sample to add to. */
bool training_has_use(const struct store *store);
/* Return true if an object's plain value should be tried. Where values of its
 * size and kind have not been shrinking, only a few probes are. */
bool training_wants(const struct store *store, const struct object *object,
                    struct bytes value);

/* ---- These need one of the last two to have returned true. ---- */

/* Return true if the current dictionary is likely to be replaced soon. */
bool training_is_urgent(const struct store *store);
/* Return true if LZ4 may make the dictionary unnecessary for a plain value.
 * Where it seldom has, only a few probes try it first. */
bool training_expects_lz4(const struct store *store,
                          const struct object *object);
void training_note_lz4(struct store *store, const struct object *object,
                       bool is_enough);
/* A plain value was tried, and would take `encoded` bytes; 0 if too many. */
void training_note(struct store *store, const struct object *object,
                   size_t encoded);

#endif
