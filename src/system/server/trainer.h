/*
 * trainer.h - the thread that trains a node's compression dictionaries.
 */
#ifndef SYSTEM_SERVER_TRAINER_H
#define SYSTEM_SERVER_TRAINER_H

#include "system/os/threads/chore.h"

struct node;

/* Call before the log is loaded. Return NULL if the thread cannot be created.
 * Free the result after the workers have stopped, and before the node. */
struct chore *trainer_start(struct node *node);

#endif
