/*
 * balancer.h - run a node's workers on as few threads as their load needs.
 */
#ifndef SYSTEM_OS_THREADS_BALANCER_H
#define SYSTEM_OS_THREADS_BALANCER_H

#include "system/os/loop/loop_inside.h"

struct balancer;

/* Assign the workers to the runners, whose threads exist, and start the thread
 * that reassigns them. Return NULL, with errno, if that fails. */
struct balancer *balancer_start(struct loops *all);
/* Call it when all workers have ended. NULL is fine. */
void balancer_stop(struct balancer *balancer);

#endif
