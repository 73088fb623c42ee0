using System;
using System.IO;
using System.Security.AccessControl;
using System.Security.Cryptography;
using CoreEngine.IO.Ring;

namespace CoreEngine.IO.Transport.Tls;

/// <summary>The paths of a replica's PEM files.</summary>
/// <param name="Certificate">The replica's certificate, followed by any intermediates.</param>
/// <param name="Key">The unencrypted private key.</param>
/// <param name="Trust">The cluster's root certificates.</param>
internal sealed record CredentialFiles(string Certificate, string Key, string Trust)
{
    private const int BytesMax = 1024 * 1024;

    /// <summary>Reads the three files.</summary>
    /// <exception cref="CredentialException">A file cannot be read.</exception>
    internal CredentialTexts Read() => new(ReadOne(Certificate), ReadOne(Key), ReadOne(Trust));

    /// <summary>Returns a warning if other users can access the key file; null if not, or if that is unknown.</summary>
    internal string? KeyWarning()
    {
        const UnixFileMode Open = UnixFileMode.OtherRead | UnixFileMode.OtherWrite | UnixFileMode.GroupWrite;
        string? remedy = !File.Exists(Key) ? null
            : !OperatingSystem.IsWindows() ? (File.GetUnixFileMode(Key) & Open) == 0 ? null : "chmod 600"
            : WindowsRights.AdmitsAll(Key, FileSystemRights.ReadData) ? WindowsRights.RemedyFor(Key)
            : null;
        return remedy is null ? null
            : $"the private key {Key} is accessible to other users, who could impersonate this replica; run {remedy}";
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

/// <summary>The contents of the three credential files.</summary>
internal sealed record CredentialTexts(string Certificate, string Key, string Trust)
{
    /// <summary>A hash of the contents, to detect changes.</summary>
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
