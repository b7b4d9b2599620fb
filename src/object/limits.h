/*
 * limits.h - size limits that the object, record and log formats share.
 */
#ifndef OBJECT_LIMITS_H
#define OBJECT_LIMITS_H

enum {
    STORE_DBS = 16,
    STORE_KEY_MAX = 512 * 1024 * 1024,   /* bytes */
    STORE_VALUE_MAX = 512 * 1024 * 1024, /* bytes, as in Redis */
};

#endif
