using System;

namespace CoreEngine.Model.Signing;

/// <summary>An Ed25519 private key. The CoreEngine.Crypto package provides one.</summary>
/// <remarks>Implementations must be thread-safe and deterministic. They are called on the engine's threads.</remarks>
public interface ISigner
{
    /// <summary>The public key.</summary>
    VerifyingKey Key { get; }

    /// <summary>Signs a message as in RFC 8032, section 5.1.6.</summary>
    /// <param name="signature">Receives the signature. Exactly 64 bytes.</param>
    void Sign(ReadOnlySpan<byte> message, Span<byte> signature);
}
