/*
 * Classifiers for the command table.
 */
#include "redis/command/write_class.h"

#include "redis/command/command.h"

enum write_class
write_class_overwrite(const struct bytes *args, uint32_t count)
{
    (void)args;
    (void)count;
    return WRITE_OVERWRITE;
}

enum write_class
write_class_delete(const struct bytes *args, uint32_t count)
{
    (void)args;
    (void)count;
    return WRITE_DELETE;
}

enum write_class
write_class_increment(const struct bytes *args, uint32_t count)
{
    (void)args;
    (void)count;
    return WRITE_INCREMENT;
}

enum write_class
write_class_update(const struct bytes *args, uint32_t count)
{
    (void)args;
    (void)count;
    return WRITE_UPDATE;
}

/* NX, XX, GET, IFEQ and the like make SET conditional. Expiry options do not.
 */
enum write_class
write_class_set(const struct bytes *args, uint32_t count)
{
    static const char *const expiries[] = {"ex", "px", "exat", "pxat"};
    uint32_t i;

    if (count == 3) return WRITE_OVERWRITE;
    if (count == 4 && bytes_is_nocase(args[3], "keepttl")) return WRITE_UPDATE;
    for (i = 0; count == 5 && i < ARRAY_LEN(expiries); i++) {
        if (bytes_is_nocase(args[3], expiries[i])) return WRITE_OVERWRITE;
    }
    return WRITE_CONDITIONAL;
}

/* NX, XX, GT and LT make the EXPIRE family conditional. */
enum write_class
write_class_expire(const struct bytes *args, uint32_t count)
{
    (void)args;
    return count == 3 ? WRITE_UPDATE : WRITE_CONDITIONAL;
}

enum write_class
write_class_of(const struct cmd_spec *spec, const struct bytes *args,
               uint32_t count)
{
    return spec->classify != NULL ? spec->classify(args, count)
                                  : WRITE_CONDITIONAL;
}
