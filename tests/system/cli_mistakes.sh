#!/bin/bash
# Commands and scripts that get a wrong target, beside a healthy cluster. None may harm it.
# shellcheck disable=SC1091,SC2154 # lib.sh sets lockstep, dir, bin and source_dir
. "$(dirname "$0")/lib.sh"
. "$(dirname "$0")/answers.sh"
script=$source_dir/deploy/local-cluster
tls=$dir/cluster/tls

local_cluster start --nodes 3 --tls >/dev/null 2>&1 || fail "the cluster does not start"
LOCKSTEP_ENDPOINTS=$(cat "$dir/cluster/endpoints")
export LOCKSTEP_ENDPOINTS LOCKSTEP_IDENTITY=$tls/client-admin
"$lockstep" acquire jobs/kept --ttl 1h >/dev/null || fail "no lock"
rules=$'[web]\nidentity = dns:web\nlock = *'
"$lockstep" access apply - <<<"$rules" >/dev/null || fail "no rules"

unharmed()
{
    wait_until 30 "a healthy cluster" "$lockstep" cluster status --check
    expect_code 0 "$lockstep" -o json cluster status
    json "sorted(node['node_id'] for node in d['nodes']) == [1, 2, 3]"
    holders_are jobs/kept 1 || fail "the lock is lost"
}

addresses_of()
{
    sed -n "s/.* $1=\([^,]*\),\{0,1\}$/\1/p" "$dir/cluster/node-1/lockstepd.conf"
}

story "changes of members"
hold_refusing_address
follower=$(($(leader) % 3 + 1))
pids=()
for words in "remove 9" "replace $follower" "replace $(leader)" "add $follower=$refusing/$refusing" \
    "add 4=$(addresses_of "$follower")" "move 1=$(addresses_of 2)" "move 9=$refusing/$refusing" "transfer 9"; do
    # shellcheck disable=SC2086 # several words
    "$lockstep" cluster $words >/dev/null 2>&1 & # together, because each tries for two seconds
    pids+=($!)
done
for i in "${!pids[@]}"; do
    wait "${pids[i]}" && fail "the wrong change number $i has succeeded"
done
expect_code 0 "$lockstep" cluster upgrade --without "$follower"
unharmed

story "a move to a wrong address can be undone, and allows no second one"
expect_code 0 "$lockstep" cluster move "$follower=$refusing/$refusing"
expect_code 119 "$lockstep" cluster move "$((follower % 3 + 1))=localhost:${refusing#*:}/localhost:${refusing#*:}"
expect_code 0 "$lockstep" cluster move "$follower=$(addresses_of "$follower")"
unharmed

story "locks, sessions and rules"
for key in jobs jobs/ 'jobs/*' ''; do
    "$lockstep" force-release "$key" --reason mistake 2>/dev/null && fail "force-release takes \"$key\" for a prefix"
done
expect_code 117 "$lockstep" force-release jobs/kept --token 1 --reason mistake
expect_code 64 "$lockstep" force-release jobs/kept --token '' --reason mistake
expect_code 64 "$lockstep" kill-session 0 --reason mistake
expect_code 117 "$lockstep" kill-session 999999 --reason mistake
for file in "$dir/cluster/node-1/lockstepd.conf" "$tls/ca.crt" "$dir/cluster" /dev/null; do
    expect_code 64 "$lockstep" access apply "$file"
done
equal "$("$lockstep" access show --rules)" "$rules" "the rules"

story "certificates of another CA do not replace those that nodes use"
mkdir "$dir/offline"
mv "$tls"/ca.{crt,key} "$dir/offline"
before=$(find "$tls" -type f -exec sha256sum {} + | sort)
expect_code 119 "$lockstep" certificates "$tls" --cluster local --nodes 4,1
says "has another CA"
expect_code 119 "$lockstep" certificates "$tls/node-1" --cluster local --nodes 1
equal "$(find "$tls" -type f -exec sha256sum {} + | sort)" "$before" "the certificates"
mv "$dir/offline"/* "$tls"
expect_code 0 "$lockstep" certificates "$tls" --nodes 1

story "a backup overwrites nothing of a node"
expect_code 0 "$lockstep" cluster backup "$dir/backup"
data=$dir/cluster/node-$(sed 's/.* //' "$dir/out")/data
for file in "$data"/{lock,metadata-1,snapshot/*.snap,snapshot/new.snap,../lockstepd.conf} "$tls/ca.key"; do
    expect_code 119 "$lockstep" cluster backup "$file"
    says "add --force"
done
unharmed

story "local-cluster neither runs nor removes a directory that it has not made"
mkdir "$dir/project"
printf 'touch %q\ncluster_nodes=0\n' "$dir/executed" >"$dir/project/cluster"
expect_code 1 "$script" remove --dir "$dir/project"
[[ -e $dir/project/cluster && ! -e $dir/executed ]] || fail "a foreign directory was taken for a cluster"
rm -r "$dir/project"

story "a copy of the directory gives no power over the cluster"
cp -r "$dir/cluster" "$dir/copy"
expect_code 1 "$script" remove 3 --dir "$dir/copy" --bin "$bin"
expect_code 1 "$script" replace 3 --dir "$dir/copy" --bin "$bin"
touch "$dir/copy/notes"
expect_code 0 "$script" remove --dir "$dir/copy"
equal "$(ls "$dir/copy")" notes "what remove leaves"
unharmed

story "an empty variable does not turn the removal of a node into that of the cluster"
expect_code 2 local_cluster remove ""
unharmed

story "the nodes are found under another name of their directory"
ln -s "$dir" "$dir/.link"
expect_code 0 "$script" status --dir "$dir/.link/cluster"

story "quickstart kills no leader that the cluster cannot spare"
"$script" start --nodes 1 --dir "$dir/two" --bin "$bin" >/dev/null || fail "no second cluster"
children+=("$(cat "$dir/two/node-1/pid")")
LOCKSTEP_IDENTITY='' "$script" add --dir "$dir/two" --bin "$bin" >/dev/null || fail "no second node"
children+=("$(cat "$dir/two/node-2/pid")")
expect_code 1 env LOCKSTEP_IDENTITY= "$source_dir/deploy/quickstart" --dir "$dir/two" --bin "$bin"
expect_code 0 "$script" status --dir "$dir/two"
"$script" remove --dir "$dir/two"

story "build-packages replaces only its own packages"
mkdir -p "$dir/source/deploy" "$dir/tools" "$dir/packages"
cp -r "$source_dir"/deploy/{build-packages,debian,lockstepd.service} "$dir/source/deploy"
cp "$source_dir/CMakeLists.txt" "$dir/source"
printf '#!/bin/sh\n' | tee "$dir/tools/dpkg" >"$dir/source/deploy/install-deps"
printf '#!/bin/sh\ntouch ../lockstep_2_all.deb\n' >"$dir/tools/dpkg-buildpackage"
chmod +x "$dir"/tools/* "$dir/source/deploy/install-deps"
touch "$dir"/packages/{lockstep_1_all.deb,lockstep-other_1_all.deb,notes}
expect_code 0 env PATH="$dir/tools:$PATH" "$dir/source/deploy/build-packages" --output "$dir/packages"
equal "$(cd "$dir/packages" && LC_ALL=C ls -m)" "debug, lockstep-other_1_all.deb, lockstep_2_all.deb, notes" "packages"

story "try-in-debian neither removes nor enters a directory that it has not made"
printf '#!/bin/sh\n' | tee "$dir"/tools/{debootstrap,ip} >/dev/null
printf '#!/bin/sh\nexit 1\n' >"$dir/tools/unshare"
printf '#!/bin/sh\necho 0\n' >"$dir/tools/id"
printf '#!/bin/sh\necho Debian Debian main Packages file:/nowhere\n' >"$dir/tools/apt-get"
chmod +x "$dir"/tools/*
chroot=$dir/lockstep-chroot-trixie
mkdir "$chroot"
echo mine >"$chroot/notes"
ln -s "$chroot/notes" "$chroot.lock"
expect_code 1 env PATH="$dir/tools:$PATH" LOCKSTEP_CHROOTS="$dir" "$source_dir/deploy/try-in-debian" --reuse trixie
says "is a link"
rm "$chroot.lock"
expect_code 1 env PATH="$dir/tools:$PATH" LOCKSTEP_CHROOTS="$dir" "$source_dir/deploy/try-in-debian" --reuse trixie
equal "$(cat "$chroot/notes")" mine "a file in the wrong directory"
unharmed
