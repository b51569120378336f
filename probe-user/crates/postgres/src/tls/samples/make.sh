#!/bin/sh
# Makes the certificates and keys of the tests in the current folder, with OpenSSL 3.0. Later versions make no certificates of version 1.
# The keys protect nothing. Their password is `secret`.
set -eu
work=$(mktemp -d)
trap 'rm -r "$work"' EXIT
cat > "$work/config" << END
[ca]
default_ca = tests
[tests]
database = $work/index
new_certs_dir = $work
rand_serial = yes
default_md = sha256
unique_subject = no
policy = names
[names]
commonName = supplied
[authority]
basicConstraints = critical,CA:true
[last]
basicConstraints = critical,CA:true,pathlen:0
[constrained]
basicConstraints = critical,CA:true
nameConstraints = permitted;DNS:.example
[named]
subjectAltName = DNS:*.db.example
[addressed]
subjectAltName = IP:10.0.0.1,IP:fd00::1
END
touch "$work/index"
openssl genpkey -quiet -algorithm RSA -out rsa.key
openssl genpkey -quiet -algorithm EC -pkeyopt ec_paramgen_curve:P-256 -out ec.key

# sign NAME COMMON-NAME KEY ISSUER LAST-YEAR [EXTENSIONS]. An issuer signs with its own key; `self` is none.
sign() {
    case $3 in
    new) openssl genpkey -quiet -algorithm EC -pkeyopt ec_paramgen_curve:P-256 -out "$work/$1.key" ;;
    *) cp "$3" "$work/$1.key" ;;
    esac
    openssl req -new -subj "/CN=$2" -key "$work/$1.key" -out "$work/request"
    if [ "$4" = self ]; then by="-selfsign -keyfile $work/$1.key"; else by="-cert $4.crt -keyfile $work/$4.key"; fi
    # shellcheck disable=SC2086 # These variables hold several words.
    openssl ca -batch -notext -config "$work/config" -in "$work/request" -out "$1.crt" $by \
        -startdate 20200101000000Z -enddate "${5}0101000000Z" ${6:+-extensions $6} 2> /dev/null
}
sign root root rsa.key self 2200 authority
sign impostor root new self 2200 authority
sign v1-root v1-root new self 2100
sign last last new root 2200 last
sign too-deep too-deep new last 2200 authority
sign constrained constrained new root 2200 constrained
sign v1 node1 ec.key root 2150
sign v1-rsa 10.0.0.1 rsa.key v1-root 2150
sign v1-self node1 ec.key self 2150
for issuer in last too-deep constrained v1; do sign "below-$issuer" node1 ec.key $issuer 2150; done
sign named 10.0.0.2 ec.key v1-root 2150 named
sign addressed 10.0.0.2 ec.key root 2150 addressed
as_root() { openssl ca -config "$work/config" -cert root.crt -keyfile rsa.key "$@" 2> /dev/null; }
as_root -revoke v1.crt
as_root -gencrl -crldays 36500 -out root.crl

encrypt() {
    name=$1
    shift
    openssl "$@" -in ec.key -passout pass:secret -out "$name.key"
}
encrypt pkcs8-aes pkcs8 -topk8
encrypt pkcs8-3des pkcs8 -topk8 -v2 des3 -v2prf hmacWithSHA1
encrypt pkcs8-der pkcs8 -topk8 -outform DER
encrypt pkcs12-3des pkcs8 -topk8 -v1 PBE-SHA1-3DES
for cipher in aes128 aes256 des3; do encrypt "traditional-$cipher" ec "-$cipher" 2> /dev/null; done
