# Removes what install.sh has installed. The state of the node stays.
refuse_unless_root
if is_installed_by_dpkg; then refuse "the .deb is installed in $home: run \"apt purge swarmkit-ts\""; fi
refuse_while_set_up
remove_links
rm -rf "$home.new" "$home.old" "$home"
say 'the programs are removed; the state of the node stays'
