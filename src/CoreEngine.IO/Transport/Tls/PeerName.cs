using System;
using System.Collections.Generic;
using System.Diagnostics.CodeAnalysis;
using System.Globalization;
using System.Linq;
using System.Security.Cryptography.X509Certificates;
using CoreEngine.Model;

namespace CoreEngine.IO.Transport.Tls;

/// <summary>
/// The DNS name that a replica's certificate carries among its alternative names:
/// <c>replica-3.0123456789abcdef0123456789abcdef.coreengine</c>. It pins the certificate to one replica of one cluster.
/// </summary>
/// <remarks>The name is never resolved, and the certificate's other names are ignored.</remarks>
internal static class PeerName
{
    /// <summary>Stands for a client in place of a replica ID. All clients share one name.</summary>
    internal const uint Client = 0;

    private const string Prefix = "replica-";
    private const string Suffix = ".coreengine";

    internal static string Of(ClusterId cluster, uint replica) => replica == Client
        ? $"client.{cluster}{Suffix}"
        : string.Create(CultureInfo.InvariantCulture, $"{Prefix}{replica}.{cluster}{Suffix}");

    /// <summary>Says why a certificate is not a client's of this cluster, or returns null.</summary>
    internal static string? WhyNotClient(X509Certificate2 certificate, ClusterId cluster)
    {
        string[] names = [.. NamesOf(certificate)];
        return names.Any(static name => TryParse(name, out _, out _)) ? "is a replica's, which no client may have"
            : names.Contains(Of(cluster, Client), StringComparer.OrdinalIgnoreCase) ? null
            : "is not for a client of this cluster";
    }

    /// <summary>Parses exactly the form that <see cref="Of"/> writes for a replica, ignoring case.</summary>
    internal static bool TryParse(string name, out ClusterId cluster, out uint replica)
    {
        cluster = default;
        replica = 0;
        bool isOurs = name.StartsWith(Prefix, StringComparison.OrdinalIgnoreCase)
            && name.EndsWith(Suffix, StringComparison.OrdinalIgnoreCase)
            && name.Length > Prefix.Length + Suffix.Length;
        if (!isOurs)
        {
            return false;
        }

        ReadOnlySpan<char> middle = name.AsSpan(Prefix.Length, name.Length - Prefix.Length - Suffix.Length);
        int dot = middle.IndexOf('.');

        // The round trip rejects other spellings of an ID, such as "replica-03".
        return dot > 0
            && uint.TryParse(middle[..dot], NumberStyles.None, CultureInfo.InvariantCulture, out replica)
            && ClusterId.TryParse(middle[(dot + 1)..], out cluster)
            && string.Equals(name, Of(cluster, replica), StringComparison.OrdinalIgnoreCase);
    }

    /// <summary>Reads the replica name from a certificate; fails unless it has exactly one.</summary>
    internal static bool TryRead(
        X509Certificate2 certificate,
        out ClusterId cluster,
        out uint replica,
        [NotNullWhen(false)] out string? error)
    {
        cluster = default;
        replica = 0;
        int found = 0;
        foreach (string name in NamesOf(certificate))
        {
            if (TryParse(name, out ClusterId itsCluster, out uint itsReplica))
            {
                cluster = itsCluster;
                replica = itsReplica;
                found++;
            }
        }

        error = found switch
        {
            0 => "names no replica among its DNS names",
            1 => null,
            _ => "names more than one replica; every replica has a certificate of its own",
        };
        return error is null;
    }

    private static IEnumerable<string> NamesOf(X509Certificate2 certificate) => certificate.Extensions
        .OfType<X509SubjectAlternativeNameExtension>().SelectMany(static names => names.EnumerateDnsNames());
}
