/*
 * write_class.h - how a write depends on the current value of its keys.
 *
 * The class decides what a write may do during a network partition. It is a
 * column of the command table (cmd_spec.classify) and can depend on the
 * arguments. A write without a classifier is conditional.
 */
#ifndef REDIS_COMMAND_WRITE_CLASS_H
#define REDIS_COMMAND_WRITE_CLASS_H

#include "base/bytes.h"

/* Every class except WRITE_CONDITIONAL is mergeable. The classes are
 * ordered from most to least dependent on the current value. */
enum write_class {
    WRITE_CONDITIONAL, /* correct only if it sees the latest value */
    WRITE_UPDATE,      /* needs a copy of the key, which may be stale */
    WRITE_INCREMENT,   /* needs no copy; concurrent amounts add up */
    WRITE_DELETE,      /* needs no copy, except for an exact reply */
    WRITE_OVERWRITE,   /* ignores the current value, so it is safe to retry */
};

typedef enum write_class write_classifier(const struct bytes *args,
                                          uint32_t count);

write_classifier write_class_overwrite, write_class_delete,
    write_class_increment, write_class_update, write_class_set,
    write_class_expire;

struct cmd_spec;
enum write_class write_class_of(const struct cmd_spec *spec,
                                const struct bytes *args, uint32_t count);

#endif
