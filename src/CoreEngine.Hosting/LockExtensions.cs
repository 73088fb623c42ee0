using System;
using CoreEngine.Recipes.Locks;
using Medallion.Threading;
using Microsoft.Extensions.DependencyInjection;

namespace CoreEngine.Hosting;

// Registers distributed locks.
public static partial class CoreEngineExtensions
{
    /// <summary>Adds a group of locks. Inject it as <see cref="LockProvider"/>, <see cref="IDistributedLockProvider"/>
    /// or <see cref="IDistributedSemaphoreProvider"/>, with its name as the service key if there are several.</summary>
    /// <param name="builder">The hosted engine.</param>
    /// <param name="name">The group's permanent name, equal on all replicas.</param>
    /// <param name="options">The settings, or null for the defaults.</param>
    /// <param name="configure">Changes the group's options read from <c>Groups:name</c>, in which
    /// <see cref="GroupOptions.NotifyFollowersEagerly"/> has been turned on.</param>
    /// <exception cref="ArgumentException">The name is empty or taken.</exception>
    public static CoreEngineBuilder AddLocks(
        this CoreEngineBuilder builder,
        string name = "locks",
        LockOptions? options = null,
        Func<GroupOptions, GroupOptions>? configure = null)
    {
        ArgumentNullException.ThrowIfNull(builder);
        configure ??= static group => group;
        builder.AddGroup<LockStateMachine>(
            name, group => configure(group with { NotifyFollowersEagerly = true }), ServiceKind.Locks);
        builder.Add(name, services => services.Client()?.Locks(name, options)
            ?? new LockProvider(services.GetRequiredKeyedService<Group>(name), options));
        builder.Add<IDistributedLockProvider>(name, Provider);
        builder.Add<IDistributedSemaphoreProvider>(name, Provider);
        return builder;

        LockProvider Provider(IServiceProvider services) => services.GetRequiredKeyedService<LockProvider>(name);
    }
}
