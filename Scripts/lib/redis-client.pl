#!/usr/bin/env perl
# The part of Scripts/client-libraries that uses Perl's client. The arguments are the ports of two servers.
use strict;
use warnings;
use Redis;

my ($one, $other) = map { Redis->new(server => "127.0.0.1:$_") } @ARGV;

sub expect {
    my ($what, $wanted, @replies) = @_;
    my $got = join " ", map { $_ // "nil" } @replies;
    die "$what: expected '$wanted', got '$got'\n" unless $got eq $wanted;
}

my @counts;
$one->incr("perl:count", sub { push @counts, $_[0] }) for 1 .. 100;
$one->wait_all_responses;
expect("pipeline", join(" ", 1 .. 100), @counts);

$one->multi;
$one->set("perl:a", 1);
$one->incr("perl:a");
expect("transaction", "OK 2", $one->exec);

$one->watch("perl:a");
$other->set("perl:a", "theirs");
$one->multi;
$one->set("perl:a", "mine");
expect("conflict", "nil theirs", scalar $one->exec, $one->get("perl:a"));

expect("lock", "OK", $one->set("perl:lock", "one", "NX", "PX", 600_000));
expect("held lock", "nil", $other->set("perl:lock", "other", "NX", "PX", 600_000));
expect("release", "0 1", $other->delex("perl:lock", "IFEQ", "other"), $one->delex("perl:lock", "IFEQ", "one"));

my @messages;
$other->psubscribe("perl:*", sub { push @messages, $_[0] });
$one->publish("perl:news", $_) for 1 .. 5;
$other->wait_for_messages(0.05) while @messages < 5;
expect("messages", "1 2 3 4 5", @messages);
