/*
 * pull_keys.h - ask for a pull's keys, and merge the answer in one step.
 *
 * The answer has small values whole. A large collection needs change sets or a
 * staged snapshot. If one lacks both, nothing is merged: the pull asks again
 * with that key's version, or fetches its snapshot first.
 */
#ifndef REPAIR_PULL_KEYS_H
#define REPAIR_PULL_KEYS_H

#include "repair/pull_state.h"

/* Append the PULL payload. */
void pull_keys_ask(struct keeper *keeper, const struct pull *pull,
                   struct buf *out);
enum pull_result pull_keys_answer(struct keeper *keeper, struct pull *pull,
                                  struct bytes payload);

#endif
