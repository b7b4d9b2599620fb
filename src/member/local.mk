src_libkula_a_SOURCES += \
	src/member/catalog.c \
	src/member/catalog.h \
	src/member/claim.c \
	src/member/codec.c \
	src/member/detector.c \
	src/member/endpoints.c \
	src/member/exchange.c \
	src/member/extras.c \
	src/member/facts.c \
	src/member/found.c \
	src/member/inside.h \
	src/member/layout.c \
	src/member/layout.h \
	src/member/layout_gossip.c \
	src/member/lives.c \
	src/member/member.h \
	src/member/members.c \
	src/member/probation.c \
	src/member/receive.c \
	src/member/ring_view.c \
	src/member/ring_view.h \
	src/member/rows.c \
	src/member/rumour.c \
	src/member/saved.c \
	src/member/seeds.c \
	src/member/views.c
