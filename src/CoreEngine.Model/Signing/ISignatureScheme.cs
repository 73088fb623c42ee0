using System;

namespace CoreEngine.Model.Signing;

/// <summary>The verification rule. All replicas of a group must use the same one.</summary>
internal interface ISignatureScheme
{
    /// <summary>Prepares a key for verification, or returns null if the key is invalid.</summary>
    IVerifier? Import(VerifyingKey key);
}

/// <summary>Verifies the signatures of one key. Thread-safe, and allocates nothing.</summary>
internal interface IVerifier
{
    /// <summary>Returns false for any invalid signature, including one of the wrong length.</summary>
    bool Verify(ReadOnlySpan<byte> message, ReadOnlySpan<byte> signature);
}
