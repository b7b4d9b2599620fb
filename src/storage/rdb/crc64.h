/*
 * crc64.h - the checksum of RDB files and DUMP payloads: CRC-64 with the Jones
 * polynomial 0xad93d23594c935a9, reflected, starting from 0.
 */
#ifndef STORAGE_RDB_CRC64_H
#define STORAGE_RDB_CRC64_H

#include "base/bytes.h"

uint64_t crc64_update(uint64_t crc, struct bytes data);

#endif
