using System;
using System.Linq;
using System.Threading.Tasks;
using CoreEngine.Hosting.Configuration;
using CoreEngine.IO;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;

namespace CoreEngine.Hosting;

/// <summary>An open group in the container.</summary>
/// <remarks>The container disposes in reverse order of creation. This is created after its state machine and stops the
/// engine, so no state machine is disposed while in use, even if the host was never stopped.</remarks>
internal sealed class HostedGroup(Engine engine, Group group) : IAsyncDisposable
{
    internal Group Group => group;

    public ValueTask DisposeAsync() => engine.DisposeAsync();

    internal static HostedGroup Open<TMachine>(IServiceProvider services, string name)
        where TMachine : class, IStateMachine
    {
        HostSettings settings = services.GetRequiredService<HostSettings>();
        Engine engine = services.GetRequiredService<Engine>();
        TMachine machine = Create<TMachine>(services, name);
        string prefix = $"{settings.Path}:Groups:{name}:";
        GroupOptions options = settings.Groups[name] with
        {
            KeyPrefix = prefix,
            RebuildAdvice = $"{prefix}Rebuild=true (or run 'coreengine admin rebuild --group {name}' with its URL)",

            // The database may be the real one. A group that waits to join applies nothing to it.
            Join = settings.Groups[name].Join || (settings.IsUnderTool && machine is IPersistentStateMachine),
            OpensDatabaseLazily = settings.IsUnderTool,
        };
        HostedGroup opened = Ambient.Block(Task.Run(async () =>
        {
            var stored = await engine.ListGroupsAsync().ConfigureAwait(false);
            uint[] ids = [.. stored.Where(other => other.Name == name).Select(static other => other.Id)];
            return ids.Length == 0 || ids.Contains(options.Group)
                ? new HostedGroup(engine, await engine.OpenGroupAsync(name, machine, options).ConfigureAwait(false))
                : throw new EngineOpenException(
                    $"Group '{name}' is stored with ID {ids[0]}, so ID {options.Group} would start an empty group. "
                    + $"Set {prefix}Group to {ids[0]}.");
        }));
        opened.Group.HostStopping = services.GetService<IHostApplicationLifetime>()?.ApplicationStopping ?? default;
        return opened;
    }

    /// <summary>The container finds a cycle, but names only the type at which it closed.</summary>
    private static TMachine Create<TMachine>(IServiceProvider services, string name)
        where TMachine : class
    {
        try
        {
            return services.GetRequiredKeyedService<TMachine>(name);
        }
        catch (InvalidOperationException error) when (error.Message.Contains("circular", StringComparison.Ordinal))
        {
            throw new InvalidOperationException(
                $"{typeof(TMachine).Name} cannot be created for the group '{name}'. {error.Message} If it depends on "
                + "its own group, propose commands from another service.",
                error);
        }
    }
}
