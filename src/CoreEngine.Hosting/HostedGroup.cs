using System;
using System.Linq;
using System.Threading.Tasks;
using CoreEngine.Hosting.Configuration;
using Microsoft.Extensions.DependencyInjection;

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
        GroupOptions options = settings.Groups[name];
        Engine engine = services.GetRequiredService<Engine>();
        TMachine machine = services.GetRequiredService<EngineService>().CreateMachine<TMachine>(name);
        return Task.Run(async () =>
        {
            var stored = await engine.ListGroupsAsync().ConfigureAwait(false);
            uint[] ids = [.. stored.Where(other => other.Name == name).Select(static other => other.Id)];
            return ids.Length == 0 || ids.Contains(options.Group)
                ? new HostedGroup(engine, await engine.OpenGroupAsync(name, machine, options).ConfigureAwait(false))
                : throw new EngineOpenException(
                    $"Group '{name}' is stored with ID {ids[0]}, so ID {options.Group} would start an empty group. "
                    + $"Set {settings.Path}:Groups:{name}:Group to {ids[0]}{HostSettings.HintOfNewOptions(options)}.");
        }).GetAwaiter().GetResult();
    }
}
