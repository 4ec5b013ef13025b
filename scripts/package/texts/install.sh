# Installs or replaces /opt/swarmkit-ts, and links its programs into /usr/local. It restarts nothing.
refuse_unless_root
if is_installed_by_dpkg; then refuse "the .deb is installed in $home: install a .deb over it, not the tarball"; fi
source=$(dirname "$(readlink -f "$0")")
[ -f "$source/build.json" ] || refuse "$source is not the unpacked tarball: run the install.sh in its folder swarmkit-ts"

umask 022
trap 'rm -rf "$home.new"' EXIT
trap 'exit 1' HUP INT TERM
rm -rf "$home.new"
mkdir -p "${home%/*}"
cp -R "$source" "$home.new"
rm -f "$home.new"/dist/programs/*.compiled*
chmod -R u=rwX,go=rX "$home.new"
if ! "$home.new"/node_modules/node-linux-*/bin/node --version >/dev/null 2>&1; then
  architecture=$(sed -n 's/.*"architecture": "\(.*\)".*/\1/p' "$source/build.json")
  refuse "this package needs $architecture, glibc 2.28 or later and libstdc++, and does not run on this $(uname -m) machine. Nothing was changed"
fi
sync -f "$home.new" 2>/dev/null || sync

# From here on, a lost terminal must not leave the machine without its programs.
trap '' HUP INT TERM
rm -rf "$home.old"
[ ! -e "$home" ] || mv "$home" "$home.old"
mv "$home.new" "$home"
cd "$home"
remove_links
for file in $(find bin share -type f ! -name start.sh); do
  link=/usr/local/$file
  if [ -e "$link" ] && ! readlink -f "$link" | grep -q /node_modules/swarmkit-ts/; then
    say "warning: $link belongs to something else, and stays: ours is $home/$file"
  else
    mkdir -p "${link%/*}"
    ln -sf "$home/$file" "$link"
  fi
done
rm -rf "$home.old"
cache_code
say_what_is_next
