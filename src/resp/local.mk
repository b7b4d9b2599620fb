src_libkula_a_SOURCES += \
	src/resp/count.c \
	src/resp/count.h \
	src/resp/parse.c \
	src/resp/parse.h \
	src/resp/reply.c \
	src/resp/reply.h \
	src/resp/quorum_error.h \
	src/resp/reply_limit.h
