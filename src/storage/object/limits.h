/*
 * limits.h - size limits that the object, record and log formats share.
 */
#ifndef STORAGE_OBJECT_LIMITS_H
#define STORAGE_OBJECT_LIMITS_H

enum {
    STORE_DBS = 256,
    /* The databases from here on are "high", and have longer encodings. */
    STORE_LOW_DBS = 16,
    STORE_ALL_HIGH_DBS = STORE_DBS,      /* as the database of a floor */
    STORE_KEY_MAX = 512 * 1024 * 1024,   /* bytes */
    STORE_VALUE_MAX = 512 * 1024 * 1024, /* bytes, as in Redis */
};

#endif
