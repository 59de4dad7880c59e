%% The benchmarks of Demos/Savina with plain processes: the same messages and sizes.
%% Run: erl +P 2000000 -noshell -run savina main NAME
-module(savina).
-export([main/1]).

-define(SINKS, 60).
-define(SINK_MESSAGES, 100000).
-define(ONE_SHOTS, 500000).
-define(CREATURES, 100).
-define(MEETINGS, 1000000).
-define(CLIENTS, 20).
-define(REQUESTS, 50000).
-define(KEYS, 524287).
-define(PAIRS, 40).
-define(PLACES, 50).
-define(ITEMS, 1000).
-define(ITEM_COST, 2500).
-define(SEATS, 20).
-define(MEALS, 25000).
-define(HAIRCUTS, 10000).
-define(ENTRIES_PER_HAIRCUT, 101).
-define(SMOKERS, 200).
-define(ROUNDS, 250000).
-define(SERIES, 10).
-define(TERMS, 50000).
-define(ACCOUNTS, 1000).
-define(TRANSFERS, 250000).
-define(RADIX_VALUES, 200000).
-define(BOARD, 14).
-define(DEALT_ROWS, 4).
-define(SORT_VALUES, 1000000).
-define(THRESHOLD, 2048).
-define(NODES, 200001).
-define(FAN_OUT, 10).

-spec main([string()]) -> no_return().
main([Name]) ->
    {Start, Reports, Expected} = benchmark(Name),
    Results = self(),
    Begin = erlang:monotonic_time(microsecond),
    spawn(fun() -> Start(Results) end),
    Sum = tally(Reports, 0),
    Seconds = (erlang:monotonic_time(microsecond) - Begin) / 1.0e6,
    case Sum of
        Expected -> io:format("~s ~f~n", [Name, Seconds]), halt(0);
        _ -> io:format("~s: the result is ~w, not ~w~n", [Name, Sum, Expected]), halt(1)
    end.

%% How a benchmark starts, how many numbers it reports, and their correct sum.
-spec benchmark(string()) -> {fun((pid()) -> term()), pos_integer(), integer()}.
benchmark("throughput") -> {fun throughput/1, ?SINKS, ?SINKS * ?SINK_MESSAGES};
benchmark("creation") -> {fun creation/1, ?ONE_SHOTS, ?ONE_SHOTS};
benchmark("fibonacci") -> {fun fibonacci/1, 1, 317811};
benchmark("chameneos") -> {fun chameneos/1, ?CREATURES, 2 * ?MEETINGS};
benchmark("dictionary") -> {fun dictionary/1, ?CLIENTS, ?CLIENTS * ?REQUESTS};
benchmark("buffer") -> {fun buffer/1, ?PAIRS, ?PAIRS * ?ITEMS * (?ITEMS + 1) div 2};
benchmark("philosophers") -> {fun philosophers/1, ?SEATS, ?SEATS * ?MEALS};
benchmark("barber") -> {fun barber/1, 1, ?HAIRCUTS};
benchmark("smokers") -> {fun smokers/1, ?SMOKERS, ?ROUNDS};
benchmark("logistic-map") -> {fun logistic_map/1, ?SERIES, 6387832};
benchmark("bank") -> {fun bank/1, ?ACCOUNTS, 37378623228};
benchmark("radix-sort") -> {fun radix_sort/1, 1, ?RADIX_VALUES};
benchmark("queens") -> {fun queens/1, 1, 365596};
benchmark("quicksort") -> {fun quicksort/1, 1, ?SORT_VALUES};
benchmark("tree") -> {fun tree/1, 1, ?NODES};
benchmark(_) -> io:format("usage: savina NAME~n"), halt(2).

tally(0, Sum) -> Sum;
tally(Missing, Sum) -> receive Number -> tally(Missing - 1, Sum + Number) end.

%% Xorshift, the same in all three languages.
random(A) ->
    B = A bxor ((A bsl 13) band 16#FFFFFFFF),
    C = B bxor (B bsr 17),
    C bxor ((C bsl 5) band 16#FFFFFFFF).

randoms(0, _) -> [];
randoms(Count, Seed) -> Next = random(Seed), [Next | randoms(Count - 1, Next)].

%% Work that no compiler can remove. The seed must be positive.
busy(0, Seed) -> require(Seed =/= 0);
busy(Steps, Seed) -> busy(Steps - 1, random(Seed)).

require(true) -> ok;
require(false) -> io:format("a check has failed~n"), halt(1).

for(From, To, _) when From > To -> ok;
for(From, To, Body) -> Body(From), for(From + 1, To, Body).

spawn_each(Count, Body) -> [spawn(fun() -> Body(Id) end) || Id <- lists:seq(0, Count - 1)].

broadcast([], _) -> ok;
broadcast([Pid | Rest], Message) -> Pid ! Message, broadcast(Rest, Message).

%% For processes with long mailboxes, which each garbage collection would otherwise scan.
expect_flood() -> process_flag(message_queue_data, off_heap).

%% The new reference lets the receive skip all older messages.
call(Pid, Request) ->
    Ref = make_ref(),
    Pid ! {Request, self(), Ref},
    receive {Ref, Reply} -> Reply end.

%%% Fork-join throughput

throughput(Results) ->
    Sinks = spawn_each(?SINKS, fun(_) -> expect_flood(), Results ! sink(0) end),
    for(1, ?SINK_MESSAGES, fun(Number) -> broadcast(Sinks, Number) end).

sink(?SINK_MESSAGES = Count) -> Count;
sink(Count) -> receive Number -> busy(10, Number), sink(Count + 1) end.

%%% Fork-join creation

creation(Results) ->
    OneShot = fun() -> receive Number -> busy(10, Number), Results ! 1 end end,
    for(1, ?ONE_SHOTS, fun(Number) -> spawn(OneShot) ! Number end).

%%% Fibonacci

fibonacci(Results) -> spawn_fibonacci(Results) ! 28.

spawn_fibonacci(Parent) -> spawn(fun() -> receive N -> Parent ! fib(N) end end).

fib(N) when N =< 2 -> 1;
fib(N) ->
    spawn_fibonacci(self()) ! N - 1,
    spawn_fibonacci(self()) ! N - 2,
    tally(2, 0).

%%% Chameneos

chameneos(Results) ->
    Mall = self(),
    spawn_each(?CREATURES, fun(Id) -> Results ! chameneo(Mall, Id rem 3, 0) end),
    for(1, ?MEETINGS, fun(_) -> receive {meet, _, Waiting} -> receive Visit -> Waiting ! Visit end end end),
    for(1, ?CREATURES, fun(_) -> receive {meet, _, Creature} -> Creature ! fade end end).

chameneo(Mall, Color, Meetings) ->
    Mall ! {meet, Color, self()},
    receive
        {meet, OtherColor, Other} ->
            New = (6 - Color - OtherColor) rem 3,
            Other ! {change, New},
            chameneo(Mall, New, Meetings + 1);
        {change, New} -> chameneo(Mall, New, Meetings + 1);
        fade -> Meetings
    end.

%%% Concurrent dictionary

dictionary(Results) ->
    Table = self(),
    spawn_each(?CLIENTS, fun(Id) -> Results ! client(Table, Id + 1, 0) end),
    table(#{}).

table(Values) ->
    receive
        {{write, Key, Value}, From, Ref} -> From ! {Ref, Value}, table(Values#{Key => Value});
        {{read, Key}, From, Ref} -> From ! {Ref, maps:get(Key, Values, 0)}, table(Values)
    end.

client(_, _, ?REQUESTS = Answers) -> Answers;
client(Table, Seed, Answers) ->
    [A, B] = randoms(2, Seed),
    Key = A rem ?KEYS,
    Value = call(Table, if B rem 100 < 10 -> {write, Key, Key}; true -> {read, Key} end),
    require(Value =:= 0 orelse Value =:= Key),
    client(Table, B, Answers + 1).

%%% Bounded buffer

buffer(Results) ->
    Buffer = self(),
    spawn_each(?PAIRS, fun(_) -> Results ! consumer(Buffer, 0) end),
    broadcast(spawn_each(?PAIRS, fun(_) -> producer(Buffer, 1) end), produce),
    buffer(queue:new(), queue:new(), queue:new(), 0).

buffer(Pending, Producers, Consumers, Ended) ->
    case Ended =:= ?PAIRS andalso queue:len(Consumers) =:= ?PAIRS of
        true -> broadcast(queue:to_list(Consumers), exit);
        false -> receive Message -> buffer(Message, Pending, Producers, Consumers, Ended) end
    end.

buffer({item, Item, Producer}, Pending, Producers, Consumers, Ended) ->
    {Items, Idle} =
        case queue:out(Consumers) of
            {{value, Consumer}, Rest} -> Consumer ! {item, Item}, {Pending, Rest};
            {empty, _} -> {queue:in(Item, Pending), Consumers}
        end,
    case queue:len(Items) >= ?PLACES - ?PAIRS of
        true -> buffer(Items, queue:in(Producer, Producers), Idle, Ended);
        false -> Producer ! produce, buffer(Items, Producers, Idle, Ended)
    end;
buffer({available, Consumer}, Pending, Producers, Consumers, Ended) ->
    case queue:out(Pending) of
        {{value, Item}, Items} ->
            Consumer ! {item, Item},
            {First, Rest} = queue:out(Producers),
            [Producer ! produce || {value, Producer} <- [First]],
            buffer(Items, Rest, Consumers, Ended);
        {empty, _} -> buffer(Pending, Producers, queue:in(Consumer, Consumers), Ended)
    end;
buffer(producer_ended, Pending, Producers, Consumers, Ended) -> buffer(Pending, Producers, Consumers, Ended + 1).

producer(Buffer, Item) ->
    receive
        produce when Item > ?ITEMS -> Buffer ! producer_ended;
        produce -> busy(?ITEM_COST, Item), Buffer ! {item, Item, self()}, producer(Buffer, Item + 1)
    end.

consumer(Buffer, Sum) ->
    Buffer ! {available, self()},
    receive
        {item, Item} -> busy(?ITEM_COST, Item), consumer(Buffer, Sum + Item);
        exit -> Sum
    end.

%%% Dining philosophers

philosophers(Results) ->
    Arbitrator = self(),
    broadcast(spawn_each(?SEATS, fun(Seat) -> Results ! philosopher(Arbitrator, Seat, 0) end), start),
    arbitrator({0, erlang:make_tuple(?SEATS, none)}).

arbitrator({Taken, Waiting} = Table) ->
    receive
        {hungry, From} -> From ! denied, arbitrator(Table);
        {retry, Seat, From} -> arbitrator(serve(Seat, {Taken, setelement(Seat + 1, Waiting, From)}));
        {done, Seat} ->
            Served = serve((Seat + ?SEATS - 1) rem ?SEATS, {Taken bxor forks(Seat), Waiting}),
            arbitrator(serve((Seat + 1) rem ?SEATS, Served))
    end.

serve(Seat, {Taken, Waiting} = Table) ->
    case {Taken band forks(Seat), element(Seat + 1, Waiting)} of
        {0, From} when is_pid(From) -> From ! eat, {Taken bor forks(Seat), setelement(Seat + 1, Waiting, none)};
        _ -> Table
    end.

forks(Seat) -> (1 bsl Seat) bor (1 bsl ((Seat + 1) rem ?SEATS)).

philosopher(_, _, ?MEALS = Meals) -> Meals;
philosopher(Arbitrator, Seat, Meals) ->
    receive
        eat -> Arbitrator ! {done, Seat}, self() ! start, philosopher(Arbitrator, Seat, Meals + 1);
        start -> Arbitrator ! {hungry, self()}, philosopher(Arbitrator, Seat, Meals);
        denied -> Arbitrator ! {retry, Seat, self()}, philosopher(Arbitrator, Seat, Meals)
    end.

%%% Sleeping barber

barber(Results) ->
    Street = self(),
    Barber = spawn(fun() -> cut(2) end),
    Room = spawn(fun() -> room(Barber, queue:new(), 0, asleep) end),
    Arrive = fun(Random) -> Room ! {enter, spawn(fun() -> customer(Street) end)}, busy(Random rem 1000 + 10, 1) end,
    lists:foreach(Arrive, randoms(?HAIRCUTS, 1)),
    Results ! street(Room, 0).

street(_, ?HAIRCUTS = Served) -> Served;
street(Room, Served) ->
    receive
        {returned, Customer} -> Room ! {enter, Customer}, street(Room, Served);
        done -> street(Room, Served + 1)
    end.

room(Barber, Waiting, Entries, State) ->
    receive
        {enter, Customer} when (Entries + 1) rem ?ENTRIES_PER_HAIRCUT =/= 0 ->
            Customer ! full,
            room(Barber, Waiting, Entries + 1, State);
        {enter, Customer} ->
            case State of asleep -> self() ! next; awake -> Customer ! wait end,
            room(Barber, queue:in(Customer, Waiting), Entries + 1, awake);
        next ->
            case queue:out(Waiting) of
                {{value, Customer}, Rest} -> Barber ! {cut, Customer, self()}, room(Barber, Rest, Entries, awake);
                {empty, _} -> room(Barber, Waiting, Entries, asleep)
            end
    end.

cut(Seed) ->
    receive
        {cut, Customer, Room} ->
            Random = random(Seed),
            Customer ! start,
            busy(Random rem 1000 + 10, 1),
            Customer ! done,
            Room ! next,
            cut(Random)
    end.

customer(Street) ->
    receive
        full -> Street ! {returned, self()}, customer(Street);
        done -> Street ! done;
        _WaitOrStart -> customer(Street)
    end.

%%% Cigarette smokers

smokers(Results) ->
    Arbiter = self(),
    arbiter(list_to_tuple(spawn_each(?SMOKERS, fun(_) -> Results ! smoker(Arbiter, 0) end)), 1, ?ROUNDS).

arbiter(Smokers, _, 0) -> broadcast(tuple_to_list(Smokers), exit);
arbiter(Smokers, Seed, Rounds) ->
    [A, B] = randoms(2, Seed),
    element(A rem ?SMOKERS + 1, Smokers) ! {smoke, B rem 1000 + 10},
    receive started -> arbiter(Smokers, B, Rounds - 1) end.

smoker(Arbiter, Smoked) ->
    receive
        {smoke, Steps} -> Arbiter ! started, busy(Steps, Smoked + 1), smoker(Arbiter, Smoked + 1);
        exit -> Smoked
    end.

%%% Logistic map

logistic_map(Results) ->
    All = spawn_each(?SERIES, fun(Id) ->
        expect_flood(),
        Offset = Id * 0.0025,
        Results ! series(spawn(fun() -> computer(3.46 + Offset) end), Offset)
    end),
    for(1, ?TERMS, fun(_) -> broadcast(All, next) end),
    broadcast(All, get).

series(Computer, Term) ->
    receive
        next -> series(Computer, call(Computer, Term));
        get -> trunc(Term * 1.0e6)
    end.

computer(Rate) -> receive {Term, From, Ref} -> From ! {Ref, Rate * Term * (1 - Term)}, computer(Rate) end.

%%% Bank

bank(Results) ->
    expect_flood(),
    Accounts = spawn_each(?ACCOUNTS, fun(Id) -> Results ! Id * account(0) end),
    order(list_to_tuple(Accounts), 1, ?TRANSFERS),
    for(1, ?TRANSFERS, fun(_) -> receive done -> ok end end),
    broadcast(Accounts, close).

order(_, _, 0) -> ok;
order(Accounts, Seed, Left) ->
    [A, B, C] = randoms(3, Seed),
    From = A rem (?ACCOUNTS div 10 * 8),
    To = From + max(1, B rem (?ACCOUNTS - From)),
    element(From + 1, Accounts) ! {transfer, C rem 1000, element(To + 1, Accounts), self()},
    order(Accounts, C, Left - 1).

account(Balance) ->
    receive
        {transfer, Amount, To, Teller} -> call(To, {deposit, Amount}), Teller ! done, account(Balance - Amount);
        {{deposit, Amount}, From, Ref} -> From ! {Ref, ok}, account(Balance + Amount);
        close -> Balance
    end.

%%% Radix sort

radix_sort(Results) ->
    Validator = spawn(fun() -> Results ! validate(?RADIX_VALUES, 0, 0) end),
    Prepend = fun(Shift, Next) -> spawn(fun() -> expect_flood(), stage(1 bsl Shift, Next, ?RADIX_VALUES, []) end) end,
    First = lists:foldr(Prepend, Validator, lists:seq(0, 31)),
    [First ! Value || Value <- randoms(?RADIX_VALUES, 1)].

stage(_, Next, 0, Held) -> [Next ! Value || Value <- lists:reverse(Held)];
stage(Bit, Next, Left, Held) ->
    receive
        Value when Value band Bit =:= 0 -> Next ! Value, stage(Bit, Next, Left - 1, Held);
        Value -> stage(Bit, Next, Left - 1, [Value | Held])
    end.

validate(0, _, InOrder) -> InOrder;
validate(Left, Last, InOrder) ->
    receive
        Value when Value >= Last -> validate(Left - 1, Value, InOrder + 1);
        Value -> validate(Left - 1, Value, InOrder)
    end.

%%% N queens

queens(Results) ->
    Master = self(),
    Master ! {work, {0, 0, 0, 0}},
    Results ! master(list_to_tuple(spawn_each(20, fun(_) -> solver(Master) end)), 0, 0, 0).

master(Workers, Sent, Done, Solutions) ->
    receive
        {work, Board} ->
            element(Sent rem tuple_size(Workers) + 1, Workers) ! Board,
            master(Workers, Sent + 1, Done, Solutions);
        solution -> master(Workers, Sent, Done, Solutions + 1);
        done when Done + 1 =:= Sent -> Solutions;
        done -> master(Workers, Sent, Done + 1, Solutions)
    end.

solver(Master) -> receive Board -> solve(Master, Board), Master ! done, solver(Master) end.

solve(Master, {?BOARD, _, _, _}) -> Master ! solution;
solve(Master, {_, Columns, Left, Right} = Board) ->
    place(Master, Board, bnot (Columns bor Left bor Right) band (1 bsl ?BOARD - 1)).

place(_, _, 0) -> ok;
place(Master, {Row, Columns, Left, Right} = Board, Free) ->
    Bit = Free band -Free,
    Next = {Row + 1, Columns bor Bit, (Left bor Bit) bsl 1, (Right bor Bit) bsr 1},
    if Row < ?DEALT_ROWS -> Master ! {work, Next}; true -> solve(Master, Next) end,
    place(Master, Board, Free bxor Bit).

%%% Quicksort

quicksort(Results) ->
    spawn_sorter(self(), left) ! randoms(?SORT_VALUES, 1),
    Count = fun(Value, {Last, InOrder}) -> {Value, if Value >= Last -> InOrder + 1; true -> InOrder end} end,
    receive {left, All} -> Results ! element(2, lists:foldl(Count, {0, 0}, All)) end.

spawn_sorter(Parent, Side) -> spawn(fun() -> receive Values -> Parent ! {Side, sorter(Values)} end end).

sorter(Values) when length(Values) < ?THRESHOLD -> sorted(Values);
sorter(Values) ->
    {Less, Equal, Greater} = split(Values),
    spawn_sorter(self(), left) ! Less,
    spawn_sorter(self(), right) ! Greater,
    receive {left, Left} -> receive {right, Right} -> Left ++ Equal ++ Right end end.

split(Values) ->
    Pivot = lists:nth(length(Values) div 2 + 1, Values),
    {[V || V <- Values, V < Pivot], [V || V <- Values, V =:= Pivot], [V || V <- Values, V > Pivot]}.

sorted([_, _ | _] = Values) -> {Less, Equal, Greater} = split(Values), sorted(Less) ++ Equal ++ sorted(Greater);
sorted(Values) -> Values.

%%% Unbalanced cobwebbed tree

tree(Results) ->
    Root = self(),
    Top = spawn(fun() -> node(Root, Root, []) end),
    Top ! start,
    root(1, 1, 0),
    Top ! traverse,
    Results ! counted(1, 0).

root(_, Size, Size) -> ok;
root(Seed, Size, Asked) ->
    receive
        {may_grow, _} when Size >= ?NODES -> root(Seed, Size, Asked + 1);
        {may_grow, Node} when Size =:= 1 -> Node ! grow, root(Seed, Size + ?FAN_OUT, Asked + 1);
        {may_grow, Node} ->
            case random(Seed) of
                Odd when Odd rem 2 =:= 1 -> Node ! grow, root(Odd, Size + ?FAN_OUT, Asked + 1);
                Even -> root(Even, Size, Asked + 1)
            end;
        grew -> root(Seed, Size, Asked)
    end.

node(Parent, Root, Children) ->
    receive
        start -> busy(100, 1), Root ! {may_grow, self()}, node(Parent, Root, Children);
        grow ->
            Parent ! grew,
            Self = self(),
            New = spawn_each(?FAN_OUT, fun(_) -> node(Self, Root, []) end),
            broadcast(New, start),
            node(Parent, Root, New);
        grew -> node(Parent, Root, Children);
        traverse -> busy(500, 1), broadcast(Children, traverse), Parent ! {counted, counted(length(Children), 1)}
    end.

counted(0, Size) -> Size;
counted(Missing, Size) -> receive {counted, Count} -> counted(Missing - 1, Size + Count) end.
