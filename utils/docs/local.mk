# The manual is installed beside README.
referencedir = $(docdir)/reference
internalsdir = $(docdir)/internals

dist_doc_DATA += utils/CHANGELOG redis-compat/DIFFERENCES \
	redis-compat/commands.tsv
doc_DATA = $(wildcard $(top_srcdir)/utils/docs/*.md)
reference_DATA = $(wildcard $(top_srcdir)/utils/docs/reference/*.md) \
	$(wildcard $(top_srcdir)/utils/docs/reference/*.png) \
	$(wildcard $(top_srcdir)/utils/docs/reference/*.svg)
internals_DATA = $(wildcard $(top_srcdir)/utils/docs/internals/*.md)
