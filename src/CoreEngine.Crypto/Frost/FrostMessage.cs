namespace CoreEngine.Crypto.Frost;

/// <summary>The first byte of a signing message. The height (u64) and the body follow.</summary>
internal enum FrostMessage : byte
{
    /// <summary>Asks for a reply. No body.</summary>
    Invite = 1,

    /// <summary>An unused commitment; after a request, also the request's digest and the signature share.</summary>
    Reply = 2,

    /// <summary>The message's digest, a signer bitmap (u64) and the signers' commitments.</summary>
    Request = 3,

    /// <summary>The finished signature.</summary>
    Signature = 4,
}
