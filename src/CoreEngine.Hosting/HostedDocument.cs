using System;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Hosting.Configuration;
using CoreEngine.IO;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;

namespace CoreEngine.Hosting;

/// <summary>A document that opens in the background, because its first opening needs other replicas.</summary>
public sealed class HostedDocument
{
    internal HostedDocument(IServiceProvider services, string name)
    {
        Name = name;
        Opening = OpenAsync(
            services.GetRequiredService<Engine>(),
            services.GetRequiredService<HostSettings>().Documents[name],
            services.GetRequiredService<ILoggerFactory>().CreateLogger(HostingLog.Category),
            services.GetService<IHostApplicationLifetime>()?.ApplicationStopping ?? default);
    }

    internal string Name { get; }

    internal Task<Document> Opening { get; }

    /// <summary>Returns the document once it is open. The replica is not ready until then.</summary>
    /// <exception cref="EngineOpenException">The document cannot be opened.</exception>
    /// <exception cref="OperationCanceledException">The wait was cancelled, or the host stopped first.</exception>
    public Task<Document> GetAsync(CancellationToken cancellationToken = default) =>
        Opening.WaitAsync(cancellationToken);

    private async Task<Document> OpenAsync(
        Engine engine, DocumentOptions options, ILogger logger, CancellationToken stopping)
    {
        for (long started = Ambient.Time.GetTimestamp(); ;)
        {
            try
            {
                return await engine.OpenDocumentAsync(Name, options, stopping).ConfigureAwait(false);
            }
            catch (EngineOpenException error) when (error.InnerException is TimeoutException)
            {
                bool isLong = Ambient.Time.GetElapsedTime(started) >= engine.Host.Options.PeerWarningAfter;
                logger.DocumentWaits(isLong ? LogLevel.Warning : LogLevel.Information, Name, error.Message);
            }
            catch (Exception error) when (error is EngineOpenException or ArgumentException)
            {
                logger.DocumentFailed(error, Name);
                throw;
            }
        }
    }
}
