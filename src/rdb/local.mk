src_libkula_a_SOURCES += \
	src/rdb/builder.c \
	src/rdb/builder.h \
	src/rdb/compact.c \
	src/rdb/compact.h \
	src/rdb/crc64.c \
	src/rdb/crc64.h \
	src/rdb/decoder.h \
	src/rdb/format.h \
	src/rdb/input.c \
	src/rdb/input.h \
	src/rdb/item.c \
	src/rdb/item.h \
	src/rdb/module.c \
	src/rdb/module.h \
	src/rdb/output.c \
	src/rdb/output.h \
	src/rdb/reader.c \
	src/rdb/reader.h \
	src/rdb/stream_reader.c \
	src/rdb/stream_writer.c \
	src/rdb/stream_writer.h \
	src/rdb/value_reader.c \
	src/rdb/walker.c \
	src/rdb/walker.h \
	src/rdb/writer.c \
	src/rdb/writer.h
