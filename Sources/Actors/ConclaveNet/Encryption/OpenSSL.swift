import ConclaveSystem

/// OpenSSL 3 or 4, set up for TLS 1.3 with shared keys. It is loaded at run time, so a build needs no headers.
///
/// The library's symbols stay invisible to the rest of the process, and it is never unloaded.
// SAFETY: all fields are constant. OpenSSL lets threads share `context`, which nothing changes after `init`.
package final class OpenSSL: @unchecked Sendable {
    /// Loaded at the first use.
    static let shared = Result { () throws(TLSError) in try firstWorking(among: groupLists) }

    /// The key exchanges to offer. A host in FIPS mode may have only P-256.
    static let groupLists = ["X25519:P-256", "P-256"]

    /// `SSL_get_ex_data`, for OpenSSL's callbacks. They also run while `shared` is being made.
    static let dataOfConnection: DataQuery? = try? Library().function("SSL_get_ex_data")

    // SAFETY: each type below is the function's prototype in both OpenSSL 3 and 4.
    typealias Object = OpaquePointer
    typealias Text = UnsafePointer<CChar>
    typealias Query = @convention(c) (Object) -> CInt
    typealias Action = @convention(c) (Object) -> Void
    typealias Read = @convention(c) (Object, UnsafeMutableRawPointer?, CInt) -> CInt
    typealias Write = @convention(c) (Object, UnsafeRawPointer?, CInt) -> CInt
    typealias Make = @convention(c) (Object?) -> Object?
    typealias Method = @convention(c) () -> Object?
    typealias DataQuery = @convention(c) (Object, CInt) -> UnsafeMutableRawPointer?
    /// Arguments: the connection, a hint, space for the identity and its size, space for the key and its size.
    typealias OfferKey =
        @convention(c) (Object, Text?, UnsafeMutableRawPointer, CUnsignedInt, UnsafeMutableRawPointer, CUnsignedInt)
        -> CUnsignedInt
    /// Arguments: the connection, the identity, space for the key and its size.
    typealias FindKey = @convention(c) (Object, Text?, UnsafeMutableRawPointer, CUnsignedInt) -> CUnsignedInt

    /// An `SSL_CTX`.
    let context: Object
    let newConnection: Make
    let freeConnection: Action
    let setConnecting: Action
    let setAccepting: Action
    let setVerification: @convention(c) (Object, CInt, UnsafeRawPointer?) -> Void
    let setBuffers: @convention(c) (Object, Object?, Object?) -> Void
    let setData: @convention(c) (Object, CInt, UnsafeMutableRawPointer?) -> CInt
    let handshake: Query
    let usedSharedKey: Query
    let hasPending: Query
    let updateKey: @convention(c) (Object, CInt) -> CInt
    let read: Read
    let write: Write
    let outcome: @convention(c) (Object, CInt) -> CInt
    let memoryMethod: Method
    let newBuffer: Make
    let readBuffer: Read
    let writeBuffer: Write
    let bufferedBytes: @convention(c) (Object) -> Int
    let clearErrors: @convention(c) () -> Void
    private let errors: ErrorQueue

    /// Loads the first of `files` that exists.
    init(from files: [String] = Platform.openSSLFiles, groups: String = OpenSSL.groupLists[0]) throws(TLSError) {
        let library = try Library(files)
        newConnection = try library.function("SSL_new")
        freeConnection = try library.function("SSL_free")
        setConnecting = try library.function("SSL_set_connect_state")
        setAccepting = try library.function("SSL_set_accept_state")
        setVerification = try library.function("SSL_set_verify")
        setBuffers = try library.function("SSL_set_bio")
        setData = try library.function("SSL_set_ex_data")
        handshake = try library.function("SSL_do_handshake")
        usedSharedKey = try library.function("SSL_session_reused")
        hasPending = try library.function("SSL_has_pending")
        updateKey = try library.function("SSL_key_update")
        read = try library.function("SSL_read")
        write = try library.function("SSL_write")
        outcome = try library.function("SSL_get_error")
        memoryMethod = try library.function("BIO_s_mem")
        newBuffer = try library.function("BIO_new")
        readBuffer = try library.function("BIO_read")
        writeBuffer = try library.function("BIO_write")
        bufferedBytes = try library.function("BIO_ctrl_pending")
        clearErrors = try library.function("ERR_clear_error")
        errors = try ErrorQueue(library)
        context = try Self.makeContext(library, groups: groups, errors)
    }

    /// Sets the library up with the first list of groups that completes a handshake. OpenSSL accepts settings that
    /// its configuration forbids, and fails only when they are used.
    static func firstWorking(among groupLists: [String]) throws(TLSError) -> OpenSSL {
        var firstReason: String?
        for groups in groupLists {
            do throws(TLSError) {
                let library = try OpenSSL(groups: groups)
                try TLSSession.rehearse(with: library)
                return library
            } catch {
                switch error {
                case .handshake(let reason), .record(let reason): firstReason = firstReason ?? reason
                case .unavailable, .forbidden, .unanswered: throw error
                }
            }
        }
        throw .forbidden(firstReason ?? "it has no key exchange", file: try Library().configurationFile())
    }

    /// Returns the reason for this thread's oldest error, and leaves no error behind.
    func takeReason() -> String { errors.takeReason() }

    /// The context trusts no certificate authority. It overrides what the machine's `openssl.cnf` says about versions,
    /// ciphers and key exchange.
    private static func makeContext(_ library: Library, groups: String, _ errors: ErrorQueue) throws(TLSError) -> Object
    {
        let start: @convention(c) (UInt64, UnsafeRawPointer?) -> CInt = try library.function("OPENSSL_init_ssl")
        let method: Method = try library.function("TLS_method")
        let make: Make = try library.function("SSL_CTX_new")
        let control: @convention(c) (Object, CInt, CLong, Text?) -> CLong = try library.function("SSL_CTX_ctrl")
        let setCiphers: @convention(c) (Object, Text) -> CInt = try library.function("SSL_CTX_set_ciphersuites")
        let setTickets: @convention(c) (Object, Int) -> CInt = try library.function("SSL_CTX_set_num_tickets")
        let clearOptions: @convention(c) (Object, UInt64) -> UInt64 = try library.function("SSL_CTX_clear_options")
        let setOffer: @convention(c) (Object, OfferKey) -> Void = try library.function(
            "SSL_CTX_set_psk_client_callback"
        )
        let setFind: @convention(c) (Object, FindKey) -> Void = try library.function("SSL_CTX_set_psk_server_callback")

        let isStarted = start(Number.noExitHandler, nil) == 1
        guard isStarted, let context = make(method()) else { throw .handshake(errors.takeReason()) }
        guard control(context, Number.setOldestVersion, Number.version13, nil) == 1,
            control(context, Number.setNewestVersion, Number.version13, nil) == 1,
            control(context, Number.setGroups, 0, groups) == 1,
            setCiphers(context, "TLS_AES_128_GCM_SHA256") == 1,
            setTickets(context, 0) == 1
        else { throw .handshake(errors.takeReason()) }
        _ = control(context, Number.setSessionCache, 0, nil)
        _ = clearOptions(context, Number.allowsNoKeyExchange | Number.imitatesVersion12)
        setOffer(context) { connection, _, identity, identityCapacity, key, keyCapacity in
            // SAFETY: OpenSSL passes memory of these sizes, which is valid during the call.
            let identity = UnsafeMutableRawBufferPointer(start: identity, count: Int(identityCapacity))
            let key = UnsafeMutableRawBufferPointer(start: key, count: Int(keyCapacity))
            return CUnsignedInt(TLSSession.owner(of: connection)?.offer(identity: identity, key: key) ?? 0)
        }
        setFind(context) { connection, identity, key, keyCapacity in
            // SAFETY: as above. The identity ends with a zero.
            let key = UnsafeMutableRawBufferPointer(start: key, count: Int(keyCapacity))
            let identity = identity.map { String(cString: $0) } ?? ""
            return CUnsignedInt(TLSSession.owner(of: connection)?.find(key: key, for: identity) ?? 0)
        }
        return context
    }
}

extension OpenSSL {
    /// The values of OpenSSL's macros.
    enum Number {
        /// `OPENSSL_INIT_NO_ATEXIT`. The handler would free the library's state while workers still use it.
        /// OpenSSL 4 has no such handler, and ignores the flag.
        static let noExitHandler: UInt64 = 0x8_0000
        /// `SSL_CTRL_SET_SESS_CACHE_MODE`
        static let setSessionCache: CInt = 44
        /// `SSL_CTRL_SET_GROUPS_LIST`
        static let setGroups: CInt = 92
        /// `SSL_CTRL_SET_MIN_PROTO_VERSION`
        static let setOldestVersion: CInt = 123
        /// `SSL_CTRL_SET_MAX_PROTO_VERSION`
        static let setNewestVersion: CInt = 124
        /// `TLS1_3_VERSION`
        static let version13: CLong = 0x0304
        /// `SSL_OP_ALLOW_NO_DHE_KEX`. With it, a secret that leaks could reveal recorded traffic.
        static let allowsNoKeyExchange: UInt64 = 1 << 10
        /// `SSL_OP_ENABLE_MIDDLEBOX_COMPAT`
        static let imitatesVersion12: UInt64 = 1 << 20
        /// `SSL_VERIFY_PEER`
        static let verifiesPeer: CInt = 1
        /// `SSL_ERROR_WANT_READ`
        static let wantsInput: CInt = 2
        /// `SSL_KEY_UPDATE_NOT_REQUESTED`
        static let ownKeyOnly: CInt = 0
    }
}

/// The errors that OpenSSL keeps for each thread.
private struct ErrorQueue {
    private let next: @convention(c) () -> CUnsignedLong
    private let reason: @convention(c) (CUnsignedLong) -> OpenSSL.Text?
    private let clear: @convention(c) () -> Void

    init(_ library: Library) throws(TLSError) {
        next = try library.function("ERR_get_error")
        reason = try library.function("ERR_reason_error_string")
        clear = try library.function("ERR_clear_error")
    }

    func takeReason() -> String {
        defer { clear() }
        return reason(next()).map { String(cString: $0) } ?? "OpenSSL names no reason"
    }
}

private struct Library {
    private let library: DynamicLibrary

    init(_ files: [String] = Platform.openSSLFiles) throws(TLSError) {
        do { library = try DynamicLibrary(firstOf: files) } catch { throw .unavailable(error.reason) }
    }

    /// The file that `OPENSSL_CONF` names, or else the system's.
    func configurationFile() throws(TLSError) -> String {
        typealias Name = UnsafeMutablePointer<CChar>
        let find: @convention(c) () -> Name? = try function("CONF_get1_default_config_file")
        let release: @convention(c) (Name, OpenSSL.Text?, CInt) -> Void = try function("CRYPTO_free")
        // SAFETY: the caller owns the text, which ends with a zero.
        guard let name = find() else { return "openssl.cnf" }
        defer { release(name, nil, 0) }
        return String(cString: name)
    }

    /// Also finds the functions of libcrypto, on which libssl depends.
    func function<Function>(_ name: String) throws(TLSError) -> Function {
        guard let address = library.address(of: name) else { throw .unavailable("it has no function \(name)") }
        // SAFETY: callers pass the function's C type, which has the size of a pointer.
        return unsafeBitCast(address, to: Function.self)
    }
}
