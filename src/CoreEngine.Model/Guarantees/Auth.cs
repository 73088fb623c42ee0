using System;
using System.Globalization;

namespace CoreEngine.Model.Guarantees;

/// <summary>How a result is authenticated, from weakest to strongest.</summary>
internal enum AuthKind : byte
{
    /// <summary>Not authenticated.</summary>
    Unauth = 0,

    /// <summary>Verifiable by the two parties that share a key.</summary>
    Mac = 1,

    /// <summary>Signed by one replica.</summary>
    Signature = 2,

    /// <summary>A quorum signed the block before it committed. The result itself holds no signature.</summary>
    Cert = 3,
}

/// <summary>The authentication component of a <see cref="Guarantee"/>, optionally restricted to one epoch.</summary>
/// <remarks>
/// <c>default</c> is Unauth, which is never bound. Bound is weaker than unbound; two epochs do not compare.
/// </remarks>
public readonly record struct Auth
{
    private Auth(AuthKind kind, ulong epoch)
    {
        Kind = kind;
        Epoch = epoch;
    }

    /// <summary>The kind of authentication.</summary>
    internal AuthKind Kind { get; }

    /// <summary>The only epoch in which it is valid, or 0 for all epochs.</summary>
    public ulong Epoch { get; }

    /// <summary>Creates an authentication guarantee.</summary>
    /// <param name="kind">The kind of authentication.</param>
    /// <param name="epoch">The only epoch in which it is valid, or 0 for all epochs.</param>
    internal static Auth By(AuthKind kind, ulong epoch = 0)
    {
        if (kind > AuthKind.Cert)
        {
            throw new ArgumentOutOfRangeException(nameof(kind));
        }

        return kind == AuthKind.Unauth ? default : new(kind, epoch);
    }

    /// <summary>The weaker kind, bound when either is; Unauth when the epochs differ.</summary>
    public Auth Meet(Auth other)
    {
        if (Epoch != 0 && other.Epoch != 0 && Epoch != other.Epoch)
        {
            return default;
        }

        AuthKind kind = Kind < other.Kind ? Kind : other.Kind;
        return By(kind, ulong.Max(Epoch, other.Epoch));
    }

    /// <summary>Returns whether this guarantee implies the other.</summary>
    public bool IsAtLeast(Auth other) =>
        other.Kind == AuthKind.Unauth
        || (Kind >= other.Kind && (Epoch == 0 || Epoch == other.Epoch));

    /// <summary>Unauth, Auth(cert) or Auth(mac@7).</summary>
    public override string ToString()
    {
        string word = Kind switch
        {
            AuthKind.Mac => "mac",
            AuthKind.Signature => "signature",
            _ => "cert",
        };
        if (Kind == AuthKind.Unauth)
        {
            return "Unauth";
        }

        return Epoch == 0
            ? $"Auth({word})"
            : string.Create(CultureInfo.InvariantCulture, $"Auth({word}@{Epoch})");
    }
}
