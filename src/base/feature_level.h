/*
 * feature_level.h - the levels that gate what an older release cannot
 * understand. "Feature levels" in src/README has the rules.
 */
#ifndef BASE_FEATURE_LEVEL_H
#define BASE_FEATURE_LEVEL_H

enum {
    FEATURE_LEVEL_RELEASE_1 = 1, /* levels 1 to 3 are only read from files */
    FEATURE_LEVEL_ORDERED = 4,   /* release 0.2; never raised to */
    FEATURE_LEVEL_5 = 5,         /* release 0.3 */
    FEATURE_LEVEL_6 = 6,         /* release 0.4 */
    FEATURE_LEVEL_7 = 7,         /* release 0.5 */
    FEATURE_LEVEL_8 = 8,         /* release 0.6 */
    FEATURE_LEVEL_9 = 9,         /* release 0.7 */
    FEATURE_LEVEL_10 = 10,       /* release 0.8 */
    FEATURE_LEVEL_11 = 11,       /* release 0.9 */
    FEATURE_LEVEL_12 = 12,       /* release 1.0 */
    FEATURE_LEVEL_13 = 13,       /* release 2.0 */
    FEATURE_LEVEL_FLOOR = FEATURE_LEVEL_12,
    FEATURE_LEVEL_MAX = FEATURE_LEVEL_13,
};

#endif
