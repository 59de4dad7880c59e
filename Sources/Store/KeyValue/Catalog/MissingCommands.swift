/// The commands of Redis that use data, and that the store lacks. A library must not take their errors for results.
enum MissingCommands {
    private static let scripts = words("eval evalsha eval_ro evalsha_ro script fcall fcall_ro function")
    private static let others = words(
        """
        bitcount bitfield bitfield_ro bitop bitpos getbit setbit
        dump lcs migrate move msetex object restore sort sort_ro swapdb
        geoadd geodist geohash geopos georadius georadius_ro georadiusbymember georadiusbymember_ro geosearch
        geosearchstore
        hdel hexists hexpire hexpireat hexpiretime hget hgetall hgetdel hgetex hincrby hincrbyfloat hkeys hlen hmget
        hmset hpersist hpexpire hpexpireat hpexpiretime hpttl hrandfield hscan hset hsetex hsetnx hstrlen httl hvals
        blmove blmpop blpop brpop brpoplpush lindex linsert llen lmove lmpop lpop lpos lpush lpushx lrange lrem lset
        ltrim rpop rpoplpush rpush rpushx
        pfadd pfcount pfmerge
        sadd scard sdiff sdiffstore sinter sintercard sinterstore sismember smembers smismember smove spop srandmember
        srem sscan sunion sunionstore
        spublish ssubscribe sunsubscribe
        vadd vcard vdim vemb vgetattr vinfo vismember vlinks vrandmember vrange vrem vsetattr vsim
        xack xackdel xadd xautoclaim xclaim xdel xdelex xgroup xinfo xlen xpending xrange xread xreadgroup xrevrange
        xsetid xtrim
        bzmpop bzpopmax bzpopmin zadd zcard zcount zdiff zdiffstore zincrby zinter zintercard zinterstore zlexcount
        zmpop zmscore zpopmax zpopmin zrandmember zrange zrangebylex zrangebyscore zrangestore zrank zrem
        zremrangebylex zremrangebyrank zremrangebyscore zrevrange zrevrangebylex zrevrangebyscore zrevrank zscan zscore
        zunion zunionstore
        """
    )
    /// The commands of Redis's own modules have such a name before a dot.
    private static let modules = words("bf cf cms ft json tdigest topk ts")

    private static func words(_ text: String) -> Set<Substring> { Set(text.split(whereSeparator: \.isWhitespace)) }

    /// redis-py takes `NOAUTH` for a lost connection, and would repeat the other commands of a pipeline ten times.
    static func inPipeline(_ error: ReplyError, of name: Bytes) -> ReplyError {
        guard error.code == "NOAUTH", scripts.contains(name.keyword[...]) else { return error }
        return ReplyError(code: "UNSUPPORTED", message: error.message)
    }

    /// Nil if Redis has no such command, or it uses no data.
    ///
    /// The error for scripts begins with `NOAUTH`, because libraries pass that on. After other words, django-redis
    /// counts with GET and SET instead, and loses updates.
    static func error(for name: Bytes) -> ReplyError? {
        let quoted = ReplyError.quote(name)
        let word = quoted.lowercased()[...]
        if scripts.contains(word) {
            return ReplyError(
                code: "NOAUTH",
                message: "Conclave runs no scripts, so '\(quoted)' fails with any password. Release a lock with DELEX "
                    + "key IFEQ token, extend it with SET key token IFEQ token PX ms, count with INCRBY, or use WATCH "
                    + "and MULTI"
            )
        }
        guard others.contains(word) || word.contains(".") && modules.contains(word.prefix { $0 != "." }) else {
            return nil
        }
        return ReplyError(code: "UNSUPPORTED", message: "unknown command '\(quoted)': Conclave stores only strings")
    }
}
