[ "$1" != remove ] || refuse_while_set_up

# The programs cache their compiled code here, and dpkg does not know those files.
rm -f "$home"/dist/programs/*.compiled*
