using System;
using System.Diagnostics;
using System.Threading;
using CoreEngine.Model;

namespace CoreEngine.IO.Transport.Tls;

/// <summary>
/// Holds the current credentials and reloads their files periodically. Invalid files are logged once and leave the old
/// credentials in use.
/// </summary>
/// <remarks>Thread-safe. A renewal replaces the files one by one, so they may be briefly inconsistent.</remarks>
internal sealed class CredentialStore : IDisposable
{
    /// <summary>Expiry warnings begin this long before the certificate expires.</summary>
    private static readonly TimeSpan ExpiryWarning = TimeSpan.FromDays(7);

    private static readonly TimeSpan OverdueMax = TimeSpan.FromDays(30);

    private static readonly TimeSpan WarnEvery = TimeSpan.FromHours(12);

    private readonly CredentialFiles _files;
    private readonly ClusterId _cluster;
    private readonly uint _replica;
    private readonly Action<LogEvent, string> _log;
    private readonly Lock _gate = new();
    private readonly Timer _timer;
    private Credentials _current;

    /// <summary>The fingerprint of the files in use.</summary>
    private string _seen;

    /// <summary>The fingerprint from the latest reload; null if the files could not be read.</summary>
    private string? _attempted;

    /// <summary>Identifies the failure that was logged last; null after a success.</summary>
    private string? _reported;
    private long? _warnedAt;

    /// <summary>Loads the credentials.</summary>
    /// <param name="every">The reload interval; infinite disables periodic reloads.</param>
    /// <exception cref="CredentialException">The files are unusable.</exception>
    internal CredentialStore(
        CredentialFiles files, ClusterId cluster, uint replica, TimeSpan every, Action<LogEvent, string> log)
    {
        _files = files;
        _cluster = cluster;
        _replica = replica;
        _log = log;
        CredentialTexts texts = files.Read();
        _seen = texts.Fingerprint();
        _current = CredentialReader.Read(files, texts, cluster, replica, previous: null, DateTime.UtcNow);
        log(LogEvent.CredentialsLoaded, $"peer connections use TLS 1.3 as {_current.Text}");
        WarnOfRisks();
        _timer = new Timer(_ => TryReload(), state: null, every, every);
    }

    /// <summary>Raised on the reloading thread after <see cref="Current"/> has changed.</summary>
    internal event Action? Changed;

    internal Credentials Current => Volatile.Read(ref _current);

    /// <summary>For health: null until the renewal is overdue.</summary>
    /// <remarks>Automatic renewal commonly begins when a third of the lifetime is left, which is no problem yet.
    /// </remarks>
    internal string? Problem => Left < OverdueMax && Left < Current.Lifetime / 6 ? Expiry : null;

    private TimeSpan Left => Current.NotAfterUtc - DateTime.UtcNow;

    private string Expiry =>
        $"the certificate expires soon or has expired, after which new connections fail: {Current.Text}; renew "
        + $"{_files.Certificate} and {_files.Key} (no restart is needed)";

    /// <summary>Reloads the files now, and returns whether the credentials changed.</summary>
    /// <exception cref="CredentialException">The files are unusable; the old credentials stay.</exception>
    internal bool Reload()
    {
        lock (_gate)
        {
            _attempted = null;
            CredentialTexts texts = _files.Read();
            string fingerprint = _attempted = texts.Fingerprint();
            if (fingerprint == _seen)
            {
                _reported = null;
                WarnOfRisks();
                return false;
            }

            Credentials read = CredentialReader.Read(_files, texts, _cluster, _replica, Current, DateTime.UtcNow);
            _seen = fingerprint;
            _reported = null;
            _warnedAt = null;
            Volatile.Write(ref _current, read);
            _log(LogEvent.CredentialsLoaded, $"credentials were renewed: {read.Text}");
            WarnOfRisks();
        }

        Changed?.Invoke();
        return true;
    }

    /// <summary>Stops the periodic reloads. The current credentials stay usable.</summary>
    public void Dispose() => _timer.Dispose();

    private void TryReload()
    {
        try
        {
            _ = Reload();
        }
        catch (Exception error)
        {
            // An exception that leaves a timer callback ends the process.
            Report(error);
        }
    }

    private void Report(Exception error)
    {
        try
        {
            lock (_gate)
            {
                // Once per content of the files: the message may contain the current time.
                string failure = _attempted ?? error.Message;
                if (_reported != failure)
                {
                    _reported = failure;
                    _log(
                        LogEvent.CredentialsInvalid,
                        $"the credentials in use stay active because the new ones are unusable: {error.Message}");
                }

                WarnOfRisks();
            }
        }
        catch (Exception logError)
        {
            // This is the last handler, so it must not throw.
            Debug.WriteLine(logError);
        }
    }

    private void WarnOfRisks()
    {
        if (_warnedAt is { } last && Stopwatch.GetElapsedTime(last) < WarnEvery)
        {
            return;
        }

        _warnedAt = Stopwatch.GetTimestamp();
        if (_files.KeyWarning() is { } warning)
        {
            _log(LogEvent.CredentialsAtRisk, warning);
        }

        if (Left < ExpiryWarning || Problem is not null)
        {
            _log(LogEvent.CredentialsAtRisk, Expiry);
        }
    }
}
