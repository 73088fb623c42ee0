using System;
using System.IO;
using System.Net.Security;
using System.Security.Cryptography;
using System.Text;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Cli.Config;
using CoreEngine.IO.Transport.Tls;
using CoreEngine.Settings;

namespace CoreEngine.Cli.Server;

/// <summary>What a connection may do.</summary>
internal enum Access
{
    None,
    Data,
    Admin,
}

/// <summary>The client port's certificate and passwords, reloaded from their files. Thread-safe.</summary>
internal sealed class ClientSecurity
{
    private readonly ReplicaConfig _config;
    private readonly Action<string> _log;
    private readonly Lock _lock = new();
    private volatile Passwords _passwords;

    /// <summary>The passwords of the last files that were accepted.</summary>
    private Passwords _accepted;
    private volatile SslStreamCertificateContext? _certificate;
    private volatile string? _refusal;
    private long _loads;
    private long _loadedAtMs = Environment.TickCount64;

    /// <exception cref="BadInputException">A file is unusable.</exception>
    internal ClientSecurity(ReplicaConfig config, Action<string> log)
    {
        (_config, _log) = (config, log);
        (_passwords, _certificate) = (_accepted = LoadPasswords(), LoadCertificate());
    }

    internal static ClientSecurity Open { get; } = new(ReplicaConfig.Defaults, static _ => { });

    internal bool HasTls => _config.ClientTlsCertificate.Length > 0;

    /// <summary>What a connection may do before AUTH.</summary>
    internal Access Anonymous => _config.ClientPasswordFile.Length > 0 ? Access.None
        : _config.AdminPasswordFile.Length > 0 ? Access.Data
        : Access.Admin;

    /// <summary>Whether <see cref="Anonymous"/> holds only for the server's own user and root.</summary>
    internal bool ChecksUser => Anonymous != Access.None && !_config.RemoteClientsInPlaintext;

    /// <summary>Describes a port that lacks TLS or a client password.</summary>
    internal string Risk => (HasTls ? "with TLS" : "in plaintext") + Anonymous switch
    {
        Access.Admin => " and without a password: anyone who can connect can read, write and administer this cluster",
        Access.Data => " and without a client password: anyone who can connect can read and write",
        _ => ": anyone who can watch the network can read the passwords",
    };

    /// <summary>How long a connection may take for its TLS handshake and AUTH.</summary>
    internal TimeSpan LoginTimeout { get; set; } = TimeSpan.FromSeconds(30);

    /// <summary>Rises after each reload of the passwords.</summary>
    internal long Loads => Interlocked.Read(ref _loads);

    /// <summary>How often the passwords of open connections are checked.</summary>
    internal TimeSpan RevocationPeriod { get; set; } = TimeSpan.FromSeconds(10);

    internal SslStreamCertificateContext? Certificate => _certificate;

    /// <summary>A file that was caught half written locks clients out, so a refused one is read again soon.</summary>
    private bool IsReloadDue => Environment.TickCount64 - Volatile.Read(ref _loadedAtMs)
        >= (_refusal is null ? _config.TlsReloadSeconds : long.Min(_config.TlsReloadSeconds, 1)) * 1000L;

    /// <summary>Reads the passwords of the file that a setting or an option names.</summary>
    /// <exception cref="BadInputException">The file is unusable.</exception>
    internal static string[] ReadPasswords(string setting, string path)
    {
        try
        {
            return SecretFile.ReadPasswords(path);
        }
        catch (IOException error)
        {
            throw new BadInputException($"{setting}: {error.Message}", error);
        }
    }

    /// <summary>Reads the files again if that is due, on the thread pool. Call it before a login.</summary>
    internal Task RefreshAsync() => IsReloadDue ? Task.Run(Reload) : Task.CompletedTask;

    /// <summary>Compares hashes in constant time, which reveals neither the content nor the length.</summary>
    internal Access AccessOf(ReadOnlySpan<byte> password) => AccessOfHash(SHA256.HashData(password));

    internal Access AccessOfHash(byte[] hash)
    {
        Passwords loaded = _passwords;
        return Contains(loaded.Admin, hash) ? Access.Admin : Contains(loaded.Client, hash) ? Access.Data : Access.None;
    }

    private static bool Contains(byte[][] hashes, byte[] hash) =>
        Array.Exists(hashes, known => CryptographicOperations.FixedTimeEquals(known, hash));

    private static byte[][] HashesOf(string[] lines) =>
        Array.ConvertAll(lines, static line => SHA256.HashData(Encoding.UTF8.GetBytes(line)));

    private static byte[][] HashesOf(string setting, string path) =>
        path.Length == 0 ? [] : HashesOf(ReadPasswords(setting, path));

    private static byte[][] StillListed(byte[][] hashes, string path)
    {
        byte[][] listed = path.Length > 0 && SecretFile.TryReadLines(path) is { } lines ? HashesOf(lines) : hashes;
        return Array.FindAll(hashes, hash => Contains(listed, hash));
    }

    private void Reload()
    {
        lock (_lock)
        {
            if (IsReloadDue)
            {
                try
                {
                    ReloadPasswords();
                    _ = Interlocked.Increment(ref _loads);
                    _certificate = LoadCertificate();
                }
                catch (BadInputException error)
                {
                    _log($"the client port keeps its current certificate: {error.Message}");
                }
                finally
                {
                    Volatile.Write(ref _loadedAtMs, Environment.TickCount64);
                }
            }
        }
    }

    /// <summary>A refused file adds no password, but still revokes those that it no longer lists. One that cannot be
    /// read revokes all.</summary>
    private void ReloadPasswords()
    {
        try
        {
            (_passwords, _refusal) = (_accepted = LoadPasswords(), null);
        }
        catch (BadInputException error)
        {
            _passwords = new Passwords(
                StillListed(_accepted.Client, _config.ClientPasswordFile),
                StillListed(_accepted.Admin, _config.AdminPasswordFile));
            if (_refusal != error.Message)
            {
                _refusal = error.Message;
                _log("the client port accepts only its earlier passwords that it can still read: " + error.Message);
            }
        }
    }

    private Passwords LoadPasswords()
    {
        byte[][] client = HashesOf("clientPasswordFile", _config.ClientPasswordFile);
        byte[][] admin = HashesOf("adminPasswordFile", _config.AdminPasswordFile);
        return Array.Exists(client, hash => Contains(admin, hash))
            ? throw new BadInputException("adminPasswordFile: contains a client password; use a different one")
            : new Passwords(client, admin);
    }

    private SslStreamCertificateContext? LoadCertificate()
    {
        try
        {
            return HasTls ? CredentialReader.ReadServer(_config.ClientTlsCertificate, _config.ClientTlsKey) : null;
        }
        catch (CredentialException error)
        {
            throw new BadInputException($"clientTlsCertificate: {error.Message}", error);
        }
    }

    private sealed record Passwords(byte[][] Client, byte[][] Admin);
}
