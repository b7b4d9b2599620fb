/*
 * min_replicas.h - min-replicas-to-write is accepted as far as the write quorum
 * guarantees it. Redis does not count the primary, so it must stay below W.
 */
#ifndef CONFIG_MIN_REPLICAS_H
#define CONFIG_MIN_REPLICAS_H

#include "config/settings.h"

/* Return NULL, or why the settings do not give that guarantee. */
const char *min_replicas_check(const struct settings *settings);
/* The same for another write-quorum. */
const char *min_replicas_check_quorum(const struct settings *settings,
                                      int64_t quorum);

#endif
