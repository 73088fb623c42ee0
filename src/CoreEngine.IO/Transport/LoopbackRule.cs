namespace CoreEngine.IO.Transport;

/// <summary>Why a replica may use only loopback addresses.</summary>
internal enum LoopbackCause
{
    /// <summary>It may use any address.</summary>
    None,

    /// <summary>Its TCP connections have no TLS, and the network is not trusted.</summary>
    Plaintext,

    /// <summary>A fabric does not encrypt data, and the network is not trusted.</summary>
    Fabric,

    /// <summary>Shared memory cannot reach another machine.</summary>
    SharedMemory,
}

/// <summary>Keeps unencrypted data on this machine unless the user has declared the network trusted.</summary>
internal static class LoopbackRule
{
    /// <summary>The name of libfabric's shared memory provider.</summary>
    internal const string SharedMemoryProvider = "shm";

    /// <param name="fabricProvider">Null if the transport is TCP.</param>
    internal static LoopbackCause CauseOf(bool hasTls, bool isTrusted, string? fabricProvider) => fabricProvider switch
    {
        SharedMemoryProvider => LoopbackCause.SharedMemory,
        _ when isTrusted => LoopbackCause.None,
        null => hasTls ? LoopbackCause.None : LoopbackCause.Plaintext,
        _ => LoopbackCause.Fabric,
    };

    /// <summary>The cause and its remedy, with the names of the engine's options.</summary>
    internal static string Explain(LoopbackCause cause) => cause switch
    {
        LoopbackCause.SharedMemory => "the fabric provider shm connects loopback addresses only; set FabricProvider "
            + "to a network provider, such as tcp;ofi_rxm or verbs;ofi_rxm",
        LoopbackCause.Fabric => "the fabric transport does not encrypt data, even with TransportSecurity, so it is "
            + "allowed on loopback only; set TrustedNetwork if nobody else can read or send on this network, or "
            + "choose another PeerTransport",
        _ => "plaintext is allowed on loopback only; set TransportSecurity, or TrustedNetwork if nobody else can "
            + "read or send on this network",
    };
}
