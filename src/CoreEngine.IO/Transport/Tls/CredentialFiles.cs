using System;
using System.IO;
using System.Security.Cryptography;

namespace CoreEngine.IO.Transport.Tls;

/// <summary>Where credentials stand.</summary>
/// <param name="Certificate">PEM: the replica's certificate first, then what stands between it and a root.</param>
/// <param name="Key">PEM: its private key, not encrypted.</param>
/// <param name="Trust">PEM: the roots that certificates of this cluster end in, one or more.</param>
internal sealed record CredentialFiles(string Certificate, string Key, string Trust)
{
    /// <summary>A file larger than this holds no certificates.</summary>
    private const int BytesMax = 1024 * 1024;

    /// <summary>Reads all three.</summary>
    /// <exception cref="CredentialException">One cannot be read.</exception>
    internal CredentialTexts Read() => new(ReadOne(Certificate), ReadOne(Key), ReadOne(Trust));

    /// <summary>What is wrong with who may read the key; null when nothing is, or the system cannot tell.</summary>
    internal string? KeyComplaint()
    {
        const UnixFileMode Open = UnixFileMode.OtherRead | UnixFileMode.OtherWrite | UnixFileMode.GroupWrite;
        return OperatingSystem.IsWindows() || !File.Exists(Key) || (File.GetUnixFileMode(Key) & Open) == 0
            ? null
            : $"the private key {Key} is accessible to other users, who could impersonate this replica; run chmod 600";
    }

    /// <summary>Undoes the effects of concatenating or pasting PEM files, which the parser would skip.</summary>
    private static string Normalize(string text) => text
        .Replace('\uFEFF', '\n')
        .Replace('\u00A0', ' ')
        .Replace("----------BEGIN", "-----\n-----BEGIN", StringComparison.Ordinal)
        .ReplaceLineEndings("\n");

    internal static string ReadOne(string path)
    {
        try
        {
            var file = new FileInfo(path);
            if (!file.Exists)
            {
                throw new CredentialException(
                    $"{path} does not exist; 'coreengine certificates' creates test certificates");
            }

            return file.Length <= BytesMax
                ? Normalize(File.ReadAllText(path))
                : throw new CredentialException($"{path} is too large for a PEM file ({file.Length} bytes)");
        }
        catch (CredentialException)
        {
            throw;
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            throw new CredentialException($"{path} cannot be read: {error.Message}", error);
        }
    }
}

/// <summary>What the files held at one time.</summary>
internal sealed record CredentialTexts(string Certificate, string Key, string Trust)
{
    /// <summary>Tells one reading from another.</summary>
    internal string Fingerprint()
    {
        using var hash = IncrementalHash.CreateHash(HashAlgorithmName.SHA256);
        foreach (string text in (ReadOnlySpan<string>)[Certificate, Key, Trust])
        {
            hash.AppendData(BitConverter.GetBytes(text.Length));
            hash.AppendData(System.Text.Encoding.UTF8.GetBytes(text));
        }

        return Convert.ToHexString(hash.GetHashAndReset());
    }
}
