/*
 * footer.h - index a closed segment, so that recovery can skip its values.
 */
#ifndef STORAGE_PERSIST_FOOTER_H
#define STORAGE_PERSIST_FOOTER_H

#include "storage/log/log.h"

/* Append a footer to a segment that ends with its END frame. Return the new
 * file size, or 0 if `write` failed or the footer would not be much smaller
 * than the segment. `release` may be NULL. */
uint64_t footer_write(struct bytes segment, log_releaser *release,
                      bool (*write)(void *self, uint64_t at,
                                    struct bytes bytes),
                      void *self);

#endif
