/*
 * ring_swarm_seeds.h - the regression seeds of ring_swarm.c.
 */
#ifndef SIM_RING_SWARM_SEEDS_H
#define SIM_RING_SWARM_SEEDS_H

#include <stdint.h>

/* Each has shown a fault that is mended since. */
static const uint64_t once_failed[] = {
    80,       597,       602,       800,       833,       1037,     1075,
    1078,     1473,      1614,      1833,      1887,      4947,     4995,
    12379,    33284,     50501,     41750,     62582,     63634,    71532,
    100006,   100402,    100425,    200200,    200898,    501397,   1001354,
    2000732,  2006926,   4000087,   4005758,   32000164,  61007683, 63004930,
    65000547, 100001984, 100001010, 100004766, 100000142, 3202,     4854};

/* The same with --quorums 1. */
static const uint64_t once_failed_own[] = {12955};

/* The same with --log 1. */
static const uint64_t once_failed_log[] = {
    1126, 1787, 72500206, 73500606, 74000419, 9100629, 9101762};

/* The same with --topology 1. */
static const uint64_t once_failed_topology[] = {279, 3143};

/* The same with --types 1. */
static const uint64_t once_failed_types[] = {
    20,   280,  300,  323,       861,       917,  1087, 1294, 1567, 2047,
    302,  2368, 2551, 100000357, 100010227, 401,  1168, 1891, 3281, 4003,
    4076, 4112, 4974, 3610,      3850,      3896, 2130, 4725, 105,  110};

/* The same with --types 1 --log 1. */
static const uint64_t once_failed_types_log[] = {20352};

/* The same with --hints 1. */
static const uint64_t once_failed_hints[] = {30, 35673283, 60892882};

/* The same with --lean 1. */
static const uint64_t once_failed_lean[] = {35673276};

#endif
